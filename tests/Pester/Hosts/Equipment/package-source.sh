#!/bin/bash
# package-source.sh NAME SUITES PACKAGE...: gives the Debian 13 hosts of bed.sh the repository /opt/repository/NAME, which is kept with
# their image. It has these packages of Debian's SUITES, and what they need besides the image's own.
set -euo pipefail

name=$1
read -ra suites <<<"$2"
shift 2
image=$(bash "$(dirname "$0")/image.sh" trixie)
folder=$image/repository/$name
[ ! -d "$folder" ] || exit 0

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"
mkdir -p "$work/lists/partial" "$folder.new/partial"

# Resolves the dependencies for the packages that the image has.
image_apt() {
    apt-get -q -y --no-install-recommends -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts=- \
        -o Dir::State::Lists="$work/lists" -o Dir::State::status="$image/root/var/lib/dpkg/status" -o Dir::Cache="$work" "$@"
}

# shellcheck disable=SC2016 # a field of apt
mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep '/debian/$' | sed -n 1p)
for suite in "${suites[@]}"; do
    echo "deb [signed-by=$image/root/usr/share/keyrings/debian-archive-keyring.gpg target=Packages] $mirror $suite main"
done >"$work/sources.list"
image_apt update
image_apt -o Dir::Cache::Archives="$folder.new" install --download-only "$@"
bash "$(dirname "$0")/repository.sh" "$folder.new"
mv "$folder.new" "$folder"
