#!/bin/bash
# previous-module.sh RELEASE FOLDER: builds the module of a release from the repository's history, with its Debian package.
set -euo pipefail
umask 022
cd "$(dirname "$0")/../../.."

release=$1 folder=$2
[ ! -e "$folder" ] || exit 0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git clone --quiet --no-checkout . "$work"
git -C "$work" checkout --quiet --detach "$release"
(cd "$work" && RunAnalyzers=false ./build.sh pack)
mkdir -p "$(dirname "$folder")"
cp -aT "$work/artifacts/module" "$folder.new"
mv "$folder.new" "$folder"
