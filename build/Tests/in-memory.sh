#!/bin/bash
# in-memory.sh COMMAND...: runs a command whose playgrounds are in memory, and end with it. Without root or 12 GB of available memory, it
# only runs the command.
set -euo pipefail

playgrounds=/var/tmp/pgcluster-playground
namespaces=(unshare --mount --pid --fork --kill-child --mount-proc)

if [ "$1" = --inside ]; then
    [ -d $playgrounds ] || install -d -o postgres -g postgres $playgrounds
    mount -t tmpfs -o "mode=755,uid=$(id -u postgres),gid=$(id -g postgres)" tmpfs $playgrounds

    # This shell remains process 1, which reaps the servers.
    "${@:2}"
    exit
fi

if awk '/^MemAvailable:/ { exit $2 < 12e6 }' /proc/meminfo && "${namespaces[@]}" true 2>/dev/null; then
    exec "${namespaces[@]}" bash "$0" --inside "$@"
fi

exec "$@"
