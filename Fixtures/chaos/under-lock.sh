#!/bin/sh
# under-lock.sh COMMAND...: one turn of a shell job, as a copy for `redlock-chaos test`. LOCK_COMMAND is the path of `redlock`.
"${LOCK_COMMAND:-redlock}" run seats -- "$@"
status=$?
case $status in
    # A lock that was lost (70) or not available (75) is no crash.
    0 | 70 | 75) sleep 0.5 ;;
    *) exit $status ;;
esac
