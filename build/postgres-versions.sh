#!/usr/bin/env bash
#
# Prints a directory in which MAJOR/bin has the programs of each of these versions of PostgreSQL, for tests and benchmarks:
#
#   build/postgres-versions.sh 15 18
#
# A version that the machine lacks is installed from conda-forge with micromamba, and is kept where the servers' user can read it.

set -euo pipefail
umask 022

declare -A releases=([17]=17.10 [18]=18.6)
cache=/var/tmp/pgcluster-test-versions-$(id -un)
mkdir -p "$cache"
[[ -O $cache && ! -L $cache ]] || { echo "$cache belongs to another user" >&2; exit 1; }
exec 9>"$cache/.versions.lock"
flock 9

root=$cache/versions$(printf '.%s' "$@")
mkdir -p "$root"
for major in "$@"; do
    installation=/usr/lib/postgresql/$major
    if [ ! -x "$installation/bin/postgres" ]; then
        release=${releases[$major]:-$major}
        installation=$cache/postgresql-$release
        if [ ! -e "$installation/.complete" ]; then
            rm -rf "$installation"
            micromamba create --yes --quiet --always-copy --prefix "$installation" --override-channels --channel conda-forge \
                "postgresql=$release" >&2
            chmod -R a+rX "$installation"
            touch "$installation/.complete"
        fi
    fi
    ln -sfn "$installation" "$root/$major"
done
echo "$root"
