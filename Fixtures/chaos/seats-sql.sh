#!/bin/sh
# Usage: seats-sql.sh create|fenced|unfenced|fenced-steps|checked-steps|check
#
# The PostgreSQL version of seats-redis.sh. It uses the database at CHAOS_STORAGE, and reads its SQL from Fencing.md.
#   create         Creates the tables.
#   fenced         Correct: one transaction raises the fence, reads and writes.
#   unfenced       Incorrect: the same transaction without the fence.
#   fenced-steps   Correct: the job uses three connections, and both the read and the write check the fence.
#   checked-steps  Incorrect: the job checks the fence when it reads, but not when it writes.
#   check          Fails if no seat was sold, or if a seat was sold twice.
set -eu

ask() { psql -XAqt -v ON_ERROR_STOP=1 -v resource="'seats'" -v token="${REDLOCK_FENCING_TOKEN-}" "$@" "$CHAOS_STORAGE"; }

# Prints the SQL paragraph in Fencing.md that contains the given text, without comments or the final semicolon.
article() {
    awk -v wanted="$1" '/^```|^$/ { if (inside && index(part, wanted)) { sub(/;?\n$/, "", part); print part }; part = "" }
        /^```/ { inside = /sql/ }
        !/^```|^$|^--/ { part = part $0 "\n" }' "$(dirname "$0")/../../Sources/Redlock/Redlock.docc/Fencing.md"
}

# Begins a transaction and sets its timeouts.
begin=$(article 'set_config')
# Raises the fence, and returns it as `token`.
fence=$(article 'ON CONFLICT')
# The incorrect jobs use this statement instead, which accepts every token.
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

# Uses one connection for each of three steps: check the fence and read, sell a seat, and log the run.
# The seat is sold only if the given statement returns the holder's token.
sell_in_steps() {
    # The read is a separate statement, so that it sees any commit made while the fence statement was waiting.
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
