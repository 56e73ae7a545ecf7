#!/bin/sh
# patroni-host.sh ADDRESS DATA_DIRECTORY PASSWORD: installs etcd and Patroni on one of the hosts pg05 to pg07.
set -eu
address=$1 data=$2 password=$3

mkdir -p /etc/postgresql-common/createcluster.d
echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.d/none.conf
systemctl mask etcd patroni
apt-get -qq update
DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends install postgresql patroni python3-etcd etcd-server

cat >/etc/default/etcd <<END
ETCD_NAME=$(hostname)
ETCD_INITIAL_CLUSTER=pg05=http://10.0.0.15:2380,pg06=http://10.0.0.16:2380,pg07=http://10.0.0.17:2380
ETCD_LISTEN_CLIENT_URLS=http://$address:2379
ETCD_ADVERTISE_CLIENT_URLS=http://$address:2379
ETCD_LISTEN_PEER_URLS=http://$address:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://$address:2380
END

cat >/etc/patroni/post-init.sh <<END
psql -v ON_ERROR_STOP=1 -d "\$1" -c "CREATE ROLE app LOGIN PASSWORD '$password'" -c 'CREATE DATABASE shop OWNER app'
END

# ttl, loop_wait and retry_timeout are the smallest values that Patroni 4 accepts.
cat >/etc/patroni/config.yml <<END
scope: shop
name: $(hostname)
restapi: {listen: '$address:8008', connect_address: '$address:8008'}
etcd3: {hosts: '10.0.0.15:2379,10.0.0.16:2379,10.0.0.17:2379'}
bootstrap:
  dcs:
    ttl: 20
    loop_wait: 1
    retry_timeout: 3
    primary_start_timeout: 0
    synchronous_mode: quorum
    postgresql:
      use_pg_rewind: true
      parameters:
        wal_retrieve_retry_interval: 200ms
        ssl: 'on'
        ssl_cert_file: /etc/ssl/certs/ssl-cert-snakeoil.pem
        ssl_key_file: /etc/ssl/private/ssl-cert-snakeoil.key
  initdb: [data-checksums]
  post_init: /bin/sh /etc/patroni/post-init.sh
postgresql:
  listen: $address:5432
  connect_address: $address:5432
  data_dir: $data
  bin_dir: $(echo /usr/lib/postgresql/*/bin)
  authentication:
    superuser: {username: postgres, password: '$password'}
    replication: {username: replicator, password: '$password'}
  pg_hba: [local all all peer, hostssl all all 10.0.0.0/24 scram-sha-256, hostssl replication all 10.0.0.0/24 scram-sha-256]
  basebackup: [checkpoint: fast]
END

systemctl unmask etcd patroni
systemctl enable etcd patroni
systemctl start --no-block etcd patroni
