#!/usr/bin/env bash
#
# Builds a release from the repository's history once, and prints the directory that holds the result:
#
#   build/released.sh agent COMMIT      pgcluster, as .NET assemblies with their runtime
#   build/released.sh package COMMIT    pgcluster_0.0.1_previous.deb, with the native agent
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

# The releases were written for the SDK of .NET 10. The native compiler is pinned, because each newer SDK would choose another.
adapt_to_sdk() {
    echo '-p:RunAnalyzers=false -p:TreatWarningsAsErrors=false -p:LangVersion=14' >Directory.Build.rsp
    cat >Directory.Build.targets <<'TARGETS'
<Project>
  <ItemGroup>
    <KnownILCompilerPack Update="Microsoft.DotNet.ILCompiler" ILCompilerPackVersion="10.0.16" />
  </ItemGroup>
</Project>
TARGETS
}

publish_agent() {
    dotnet publish src/PgCluster.Agent -c Release --self-contained -v quiet -nodeReuse:false -o "$1"
    chmod -R a+rX "$1"
}

pack_agent() {
    mkdir -p "$1" root/{DEBIAN,usr/bin,lib/systemd/system}
    dotnet publish src/PgCluster.Agent -c Release --use-current-runtime -p:NativeAgent=true -v quiet -nodeReuse:false -o native
    install -D native/pgcluster root/usr/lib/pgcluster/pgcluster
    ln -s ../lib/pgcluster/pgcluster root/usr/bin/pgcluster
    cp packaging/systemd/* root/lib/systemd/system
    install packaging/debian/{postinst,prerm,postrm} root/DEBIAN
    sed "s/@VERSION@/0.0.1/; s/@ARCHITECTURE@/$(dpkg --print-architecture)/; s/@SIZE@/1/" packaging/debian/control >root/DEBIAN/control
    dpkg-deb --build -Znone --root-owner-group root "$1/pgcluster_0.0.1_previous.deb"
}

# Not through the release's build.sh, which insists on the SDK of its time.
pack_module() {
    dotnet build build/Build.csproj -c Release -v quiet -nodeReuse:false
    dotnet --roll-forward Major artifacts/bin/Build/release/pgcluster-build.dll pack
    if ! compgen -G 'artifacts/packages/*.deb' >/dev/null; then
        echo "the native agent of $commit could not be compiled" >&2
        exit 1
    fi
    mv artifacts/module "$1"
}

result=$cache/$kind-$commit
if [ ! -e "$result" ]; then
    work=$(mktemp -d "$cache/work.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    git clone --quiet --no-checkout . "$work"
    cd "$work"
    git checkout --quiet --detach "$commit"
    adapt_to_sdk
    case $kind in
        agent) publish_agent result ;;
        package) pack_agent result ;;
        module) pack_module result ;;
    esac >&2

    # Another process may have built the same meanwhile.
    mv -T result "$result" || [ -e "$result" ]
fi
echo "$result"
