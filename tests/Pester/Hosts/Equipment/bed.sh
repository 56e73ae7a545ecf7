#!/bin/bash
# bed.sh FOLDER COMMAND...: runs a command as root on a workstation (10.0.0.1) beside the Debian hosts pg01 to pg07 (10.0.0.11 to 17),
# which have systemd, sshd and apt. The command switches them on with "bed boot HOST..."; see bed. The network has no way out, the
# hosts' disks are in memory, and every process ends with the command.
set -euo pipefail
umask 022
here=$(dirname "$(readlink -f "$0")")

if [ $$ != 1 ]; then
    BED_TOOLS=$(bash "$here/image.sh" bookworm)/root
    BED_IMAGE=$(bash "$here/image.sh" "${BED_RELEASE:-bookworm}")
    BED_CGROUP=$(mktemp -d "$(findmnt --types cgroup2 --noheadings --first-only --output TARGET)/pgcluster-bed-XXXXXX")
    export BED_TOOLS BED_IMAGE BED_CGROUP
    trap 'find "$BED_CGROUP" -depth -type d -delete' EXIT
    unshare --net --mount --pid --fork --kill-child --mount-proc bash "$0" "$@"
    exit
fi

export BED=$1 PATH=$here:$PATH:/usr/sbin
shift
mount -t tmpfs -o mode=755 tmpfs "$BED"
mkdir -m 700 "$BED/desk"

{
    echo '127.0.0.1 localhost'
    for n in 1 2 3 4 5 6 7; do echo "10.0.0.1$n pg0$n"; done
} >"$BED/hosts"
mount --bind "$BED/hosts" /etc/hosts

ssh-keygen -q -t ed25519 -N '' -f "$BED/key"

# The default key exchange takes a tenth of a second of processor time, and a scenario logs in hundreds of times.
cat >"$BED/ssh_config" <<END
KexAlgorithms curve25519-sha256
IdentityFile $BED/key
UserKnownHostsFile $BED/known_hosts
StrictHostKeyChecking accept-new
LogLevel ERROR
END
mount --bind "$BED/ssh_config" /etc/ssh/ssh_config

ip link set lo up

# A bridge would take the address of one port, and that port would still accept its host's frames after it is unplugged.
ip link add br0 up address 02:00:00:00:00:00 type bridge forward_delay 0
ip address add 10.0.0.1/24 dev br0

cd "$BED/desk"
"$@" || {
    status=$?
    bed journals
    exit $status
}
