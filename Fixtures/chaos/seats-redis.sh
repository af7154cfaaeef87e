#!/bin/sh
# Usage: seats-redis.sh fenced|unfenced|unfenced-read|check
#
# An example job for `redlock-chaos test`. It sells the next seat, and keeps its data in the Redis server at CHAOS_STORAGE.
#   fenced         Correct: both the read and the write check the fencing token.
#   unfenced       Incorrect: neither checks the token.
#   unfenced-read  Incorrect: only the write checks the token.
#   check          Fails if no seat was sold, or if a seat was sold twice.
set -eu

ask() { redis-cli -u "$CHAOS_STORAGE" "$@"; }

unfenced() { ask "$@"; }

# Runs a command only if no higher token has been seen. A Lua script makes the check and the command atomic.
fenced() {
    ask EVAL "if tonumber(ARGV[1]) < tonumber(redis.call('GET', KEYS[1]) or 0) then return 'stale' end
        redis.call('SET', KEYS[1], ARGV[1])
        return redis.call(unpack(ARGV, 2))" 1 fence "$REDLOCK_FENCING_TOKEN" "$@"
}

if [ "$1" = check ]; then
    sold=$(ask LRANGE sold 0 -1)
    test -n "$sold" && ! echo "$sold" | sort -n | uniq -d | sed 's/.*/seat & was sold twice/' | grep .
    exit
fi

reading=${1%-read} writing=$1
[ "$1" != unfenced-read ] || writing=fenced

last=$("$reading" GET last)
[ "$last" != stale ] || exit 0
seat=$((${last:-0} + 1))
[ "$("$writing" SET last "$seat")" = OK ] || exit 0
ask RPUSH sold "$seat" >/dev/null
echo "seat $seat"
