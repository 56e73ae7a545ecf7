#!/bin/bash
# hosts.sh FOLDER COMMAND...: runs a command on a workstation (10.0.0.1) beside pg01, pg02 and pg03 (10.0.0.11 to 13).
# The network has no way out, what the hosts write stays in memory, and every process ends with the command.
set -eu
umask 022
if [ $$ != 1 ]; then
    exec unshare --net --mount --pid --fork --kill-child --mount-proc bash "$0" "$@"
fi

export HOSTS=$1
shift
mount -t tmpfs -o mode=755 tmpfs "$HOSTS"
mkdir -m 700 "$HOSTS/desk" "$HOSTS/bin"
for tool in apt scp ssh systemctl; do
    install "$(dirname "$0")/tools.sh" "$HOSTS/bin/$tool"
done
export PATH=$HOSTS/bin:$PATH:/usr/sbin

boot() {
    hostname "$1"
    for place in etc usr; do
        mkdir -p "$HOSTS/$1/$place"/{upper,work}
        mount -t overlay -o "lowerdir=/$place,upperdir=$HOSTS/$1/$place/upper,workdir=$HOSTS/$1/$place/work" overlay "/$place"
    done
    for place in /run /dev/shm /var/log /var/lib/etcd /var/lib/postgresql; do
        mount -t tmpfs -o "$(stat -c mode=%a,uid=%u,gid=%g $place)" tmpfs $place
    done
    install -d -o postgres -g postgres /run/postgresql
    read -r pid _ < /proc/self/stat
    mount -t proc proc /proc
    echo "$pid" > "$HOSTS/$1.pid"

    # While it waits, the shell reaps whatever loses its parent.
    sleep infinity &
    wait
}

ip link set lo up
ip link add br0 up type bridge forward_delay 0
ip address add 10.0.0.1/24 dev br0
for n in 1 2 3; do
    unshare --net --mount --uts --ipc --pid --fork bash -ec "$(declare -f boot); boot pg0$n" &
    until [ -s "$HOSTS/pg0$n.pid" ]; do
        kill -0 $!
        sleep 0.05
    done
    ip link add "pg0$n" up master br0 type veth peer name eth0 netns $!
    ssh "pg0$n" "ip link set lo up; ip address add 10.0.0.1$n/24 dev eth0; ip link set eth0 up"
done

cd "$HOSTS/desk"
timeout 900 "$@" || {
    tail -n 8 "$HOSTS"/*.log | cut -c 1-400
    exit 1
}
