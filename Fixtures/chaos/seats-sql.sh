#!/bin/sh
# seats-sql.sh create|fenced|unfenced|check: like seats-redis.sh, in the PostgreSQL of CHAOS_STORAGE and with the SQL of Fencing.md.
# seats-sql.sh fenced-steps|checked-steps: the same job in three connections. Only the first is correct.
set -eu

ask() { psql -XAqt -v ON_ERROR_STOP=1 -v resource="'seats'" -v token="${REDLOCK_FENCING_TOKEN-}" "$@" "$CHAOS_STORAGE"; }

# Prints the paragraph of the article's SQL that contains this text, without its comments and its last semicolon.
article() {
    awk -v wanted="$1" '/^```|^$/ { if (inside && index(part, wanted)) { sub(/;?\n$/, "", part); print part }; part = "" }
        /^```/ { inside = /sql/ }
        !/^```|^$|^--/ { part = part $0 "\n" }' "$(dirname "$0")/../../Sources/Redlock/Redlock.docc/Fencing.md"
}

# Begins a transaction, with its limits.
begin=$(article 'set_config')
# Raises the fence, and returns it as `token`.
fence=$(article 'ON CONFLICT')
# Takes the place of that statement in the jobs that are wrong.
no_fence='SELECT :token AS token'

# Sells a seat if the given statement returns the holder's token.
sell() {
    ask <<SQL
$begin \g /dev/null
WITH fence AS ($1) SELECT token = :token AS is_current FROM fence \gset
\if :is_current
    SELECT last + 1 AS seat FROM hall \gset
    WITH counted AS (UPDATE hall SET last = :seat) INSERT INTO sold VALUES (:seat);
    COMMIT;
    \echo seat :seat
\else
    ROLLBACK;
\endif
SQL
}

# Checks the fence and reads, sells a seat if the given statement returns the holder's token, and logs the run.
sell_in_steps() {
    # The read is a statement of its own, so that it sees what was committed while the fence waited.
    seat=$(printf '%s\n' "$fence \\; SELECT 'next', last + 1 FROM hall, fences WHERE resource = :resource AND token = :token" | ask)
    case $seat in
        *'next|'*) seat=${seat#*'next|'} ;;
        *) return 0 ;;
    esac
    ask -v seat="$seat" <<SQL
WITH fence AS ($1), allowed AS (SELECT FROM fence WHERE token = :token), counted AS (UPDATE hall SET last = :seat FROM allowed)
INSERT INTO sold SELECT :seat FROM allowed RETURNING 'seat ' || seat;
SQL
    ask -c "INSERT INTO runs VALUES (now())"
}

case $1 in
    create)
        echo "$(article 'CREATE TABLE'); CREATE TABLE hall AS SELECT 0 AS last; CREATE TABLE sold (seat INT)" | ask
        ask -c "CREATE TABLE runs (ended TIMESTAMPTZ)"
        ;;
    fenced) sell "$fence" ;;
    unfenced) sell "$no_fence" ;;
    fenced-steps) sell_in_steps "$fence" ;;
    checked-steps) sell_in_steps "$no_fence" ;;
    check)
        sold=$(ask -c "SELECT seat FROM sold ORDER BY seat")
        test -n "$sold" && ! echo "$sold" | uniq -d | sed 's/.*/seat & was sold twice/' | grep .
        ;;
    *) exit 64 ;;
esac
