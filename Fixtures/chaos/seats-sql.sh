#!/bin/sh
# seats-sql.sh create|fenced|unfenced|check: like seats-redis.sh, in the PostgreSQL of CHAOS_STORAGE and with the SQL of Fencing.md.
# seats-sql.sh fenced-steps|checked-steps: the same job in three connections. Only the first is correct.
set -eu

ask() { psql -XAqt -v ON_ERROR_STOP=1 -v resource="'seats'" -v token="${REDLOCK_FENCING_TOKEN-}" "$@" "$CHAOS_STORAGE"; }

# Prints the article's block of SQL with this number.
article() {
    awk -v wanted="$1" '/^```/ { inside = /sql/ && ++seen == wanted; next } inside' \
        "$(dirname "$0")/../../Sources/Redlock/Redlock.docc/Fencing.md"
}

# Sells a seat if the given statement matches a row.
sell() {
    ask <<SQL
BEGIN;
$1;
\if :ROW_COUNT
    SELECT last + 1 AS seat FROM hall \gset
    WITH counted AS (UPDATE hall SET last = :seat) INSERT INTO sold VALUES (:seat);
    COMMIT;
    \echo seat :seat
\else
    ROLLBACK;
\endif
SQL
}

# Checks the fence and reads, sells a seat if the given statement returns a row, and logs the run.
sell_in_steps() {
    seat=$(printf '%s\n' "$(article 3) \\; SELECT last + 1 FROM hall, fences WHERE resource = :resource AND token = :token" | ask)
    [ -n "$seat" ] || return 0
    ask -v seat="$seat" <<SQL
WITH allowed AS ($1), counted AS (UPDATE hall SET last = :seat FROM allowed)
INSERT INTO sold SELECT :seat FROM allowed RETURNING 'seat ' || seat;
SQL
    ask -c "INSERT INTO runs VALUES (now())"
}

case $1 in
    create)
        echo "$(article 1); $(article 2); CREATE TABLE hall AS SELECT 0 AS last; CREATE TABLE sold (seat INT)" | ask
        ask -c "CREATE TABLE runs (ended TIMESTAMPTZ)"
        ;;
    fenced) sell "$(article 3)" ;;
    unfenced) sell "SELECT FROM hall" ;;
    fenced-steps) sell_in_steps "$(article 3) RETURNING token" ;;
    checked-steps) sell_in_steps "SELECT 1" ;;
    check)
        sold=$(ask -c "SELECT seat FROM sold ORDER BY seat")
        test -n "$sold" && ! echo "$sold" | uniq -d | sed 's/.*/seat & was sold twice/' | grep .
        ;;
    *) exit 64 ;;
esac
