#!/bin/sh
# Usage: under-lock.sh COMMAND...
#
# Runs COMMAND once under the lock `seats`. Use this script as the service of `redlock-chaos test`, which restarts it
# whenever it exits with 0. Set LOCK_COMMAND to the path of `redlock` if that isn't in PATH.
"${LOCK_COMMAND:-redlock}" run seats -- "$@"
status=$?
case $status in
    # Under faults, the lock may be lost (70) or unavailable (75). Exit with 0, or the harness would report a crash.
    0 | 70 | 75) sleep 0.5 ;;
    *) exit $status ;;
esac
