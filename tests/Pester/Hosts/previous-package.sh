#!/bin/bash
# previous-package.sh RELEASE FILE: creates a Debian package of a release from the repository's history. Its agent is not compiled to a
# native program, so the hosts need this machine's .NET in /opt/dotnet.
set -euo pipefail
umask 022
cd "$(dirname "$0")/../../.."

release=$1 package=$2
[ ! -e "$package" ] || exit 0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
mkdir -p "$work/source" "$root"/{DEBIAN,etc/dotnet,usr/bin,lib/systemd/system} "$(dirname "$package")"
git archive "$release" | tar --extract --directory "$work/source"
cd "$work/source"
dotnet publish src/PgCluster.Agent -c Release -v quiet -p:RunAnalyzers=false -nodeReuse:false -p:UseSharedCompilation=false -o "$root/usr/lib/pgcluster"
chmod -R a+rX "$root"
ln -s ../lib/pgcluster/pgcluster "$root/usr/bin/pgcluster"
echo /opt/dotnet >"$root/etc/dotnet/install_location"
cp packaging/systemd/* "$root/lib/systemd/system"
install packaging/debian/{postinst,prerm,postrm} "$root/DEBIAN"
sed "s/@VERSION@/0.0.1/; s/@ARCHITECTURE@/$(dpkg --print-architecture)/; s/@SIZE@/1/" packaging/debian/control >"$root/DEBIAN/control"
dpkg-deb --build -Znone --root-owner-group "$root" "$work/package.deb"
mv "$work/package.deb" "$package"
