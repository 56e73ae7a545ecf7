#!/usr/bin/env bash
#
# Runs a command on this machine's kernel and .NET, but with the PostgreSQL, PgBouncer, etcd and Pacemaker of another Debian release:
#
#   build/servers.sh RELEASE COMMAND…        as root; RELEASE is bookworm, trixie or sid
#
# The release lives in a folder of its own, made once with debootstrap and kept; remove it to have newer packages. The command sees this
# repository and its own /tmp, and its mounts end with it.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

kept=/var/cache/pgcluster-servers
packages=(postgresql pgbouncer etcd-server etcd-client pgbackrest iproute2 procps tzdata ca-certificates openssl
    corosync pacemaker pacemaker-cli-utils resource-agents patroni python3-etcd python3-idna python3-psycopg2 haproxy)

die() {
    printf 'servers.sh: %s\n' "$*" >&2
    exit 1
}

case ${1:-} in
    bookworm | trixie | sid) release=$1 ;;
    *) die "'${1:-}' is no release; there are bookworm, trixie and sid" ;;
esac
shift
[ $# -gt 0 ] || die "what is to run with the servers of $release?"
[ "$(id -u)" -eq 0 ] || die 'only root can enter the folder of another release'
root=$kept/$release

# Nothing of what is installed there may start a service, or make a cluster.
make_root() {
    command -v debootstrap >/dev/null || DEBIAN_FRONTEND=noninteractive apt-get install -y -q -o DPkg::Lock::Timeout=120 debootstrap ||
        die "debootstrap is needed to install $release, and is missing"
    printf 'making %s\n' "$root" >&2
    rm -rf "$root.new"
    mkdir -p "$kept"
    debootstrap --variant=minbase "$release" "$root.new"
    printf '#!/bin/sh\nexit 101\n' >"$root.new/usr/sbin/policy-rc.d"
    chmod 755 "$root.new/usr/sbin/policy-rc.d"
    mkdir -p "$root.new/etc/postgresql-common"
    printf 'create_main_cluster = false\n' >"$root.new/etc/postgresql-common/createcluster.conf"
    mv "$root.new" "$root"
}

# Becomes a command that runs in the folder. Its mounts are seen by nobody else and end with it.
enter() {
    # shellcheck disable=SC2016 # expanded by the inner shell
    exec unshare --mount --propagation private bash -c '
        set -e
        root=$1 repository=$2 dotnet=$3
        shift 3

        # The root of these mounts, and not only of this process: programs in there make and enter namespaces.
        mount --bind "$root" "$root"
        for folder in /proc /sys /dev "$repository" "$dotnet"; do
            mkdir -p "$root$folder"
            mount --rbind "$folder" "$root$folder"
        done
        mkdir -p "$root/.outside"
        cd "$root"
        pivot_root . .outside
        export PATH=/usr/sbin:/usr/bin:/sbin:/bin
        umount --lazy /.outside
        exec env --chdir="$repository" "$@"' \
        servers "$root" "$PWD" "$(dirname "$(readlink -f "$(command -v dotnet)")")" "$@"
}

[ -d "$root" ] || make_root >&2
if [ ! -e "$root/.complete" ]; then
    icu=$(enter apt-cache search --names-only '^libicu[0-9]+$' | cut -d' ' -f1 | sort -V | tail -n 1)
    (enter DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends "${packages[@]}" "$icu") >&2
    touch "$root/.complete"
fi

cp /etc/resolv.conf /etc/hosts "$root/etc/"
enter PATH="$(dirname "$(readlink -f "$(command -v dotnet)")"):/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin" "$@"
