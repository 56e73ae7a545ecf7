#!/bin/bash
# Stands in for apt, scp, ssh and systemctl among the hosts of hosts.sh, as far as docs/first-cluster.md uses them.
set -euo pipefail

pid_of() { cat "$HOSTS/${1#root@}.pid"; }

setting() { sed -n "s/^$1=-\?//p" "/lib/systemd/system/${unit/@*/@}.service" | sed "s/%i/${unit#*@}/; s/%p/$unit/; s/%H/$(hostname)/; s/%%/%/g; s/[$][$]/$/g"; }

# With the unit's user, environment and command line, and none of its other settings.
start() {
    user=$(setting User)
    [ -z "$(setting RuntimeDirectory)" ] || install -d -o "$user" -m 700 "/run/$(setting RuntimeDirectory)"
    mapfile -t variables < <(setting Environment; grep -s '^[A-Z]' "$(setting EnvironmentFile)")
    setsid --fork setpriv --reuid "$user" --regid "$user" --init-groups --reset-env env "${variables[@]}" \
        sh -c "exec $(setting ExecStart)" < /dev/null >> "$HOSTS/$(hostname)-$unit.log" 2>&1
}

case "${0##*/} $1" in
    'apt install')
        # The servers are this machine's.
        cp -rT "$AGENT" /usr/lib/pgcluster
        chmod -R a+rX /usr/lib/pgcluster
        cp "$UNITS"/*.service /lib/systemd/system
        ;;
    scp*)
        target=${*: -1}
        pid=$(pid_of "${target%%:*}")
        cp "${@:1:$#-1}" "/proc/$pid/root${target#*:}"
        ;;
    ssh*)
        pid=$(pid_of "$1")
        nsenter --target "$pid" --net --mount --uts --ipc --pid sh -ec "${*:2}"
        ;;
    'systemctl disable') ;;
    'systemctl enable')
        for unit in "${@:2}"; do
            [[ $unit == --* ]] || start
        done
        ;;
    *)
        echo "$0 does not know: $*" >&2
        exit 2
        ;;
esac
