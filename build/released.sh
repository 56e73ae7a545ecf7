#!/usr/bin/env bash
#
# Builds a release from the repository's history once, and prints the directory that holds the result:
#
#   build/released.sh agent COMMIT      pgcluster, as .NET assemblies
#   build/released.sh package COMMIT    pgcluster_0.0.1_previous.deb of that agent; a host needs this machine's .NET in /opt/dotnet
#   build/released.sh module COMMIT     the module PgCluster, with its native agent and Debian package

set -euo pipefail
umask 022
cd "$(dirname "${BASH_SOURCE[0]}")/.."

kind=$1 commit=$2
cache=/var/tmp/pgcluster-test-releases-$(id -un)
mkdir -p "$cache"
if [ ! -O "$cache" ] || [ -L "$cache" ]; then
    echo "$cache belongs to another user" >&2
    exit 1
fi

publish_agent() {
    dotnet publish src/PgCluster.Agent -c Release -v quiet -p:RunAnalyzers=false -nodeReuse:false -o "$1"
    chmod -R a+rX "$1"
}

pack_agent() {
    mkdir -p "$1" root/{DEBIAN,etc/dotnet,usr/bin,lib/systemd/system}
    publish_agent root/usr/lib/pgcluster
    ln -s ../lib/pgcluster/pgcluster root/usr/bin/pgcluster
    echo /opt/dotnet >root/etc/dotnet/install_location
    cp packaging/systemd/* root/lib/systemd/system
    install packaging/debian/{postinst,prerm,postrm} root/DEBIAN
    sed "s/@VERSION@/0.0.1/; s/@ARCHITECTURE@/$(dpkg --print-architecture)/; s/@SIZE@/1/" packaging/debian/control >root/DEBIAN/control
    dpkg-deb --build -Znone --root-owner-group root "$1/pgcluster_0.0.1_previous.deb"
}

result=$cache/$kind-$commit
if [ ! -e "$result" ]; then
    work=$(mktemp -d "$cache/work.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    git clone --quiet --no-checkout . "$work"
    cd "$work"
    git checkout --quiet --detach "$commit"
    case $kind in
        agent) publish_agent result ;;
        package) pack_agent result ;;
        module)
            RunAnalyzers=false ./build.sh pack
            mv artifacts/module result
            ;;
    esac >&2

    # Another process may have built the same meanwhile.
    mv -T result "$result" || [ -e "$result" ]
fi
echo "$result"
