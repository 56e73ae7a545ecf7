#!/bin/sh
# patroni-pooler.sh SCRAM_SECRET: runs PgBouncer on the application's host, in front of an HAProxy that follows Patroni's primary.
set -eu

systemctl stop 'pgcluster-*'
apt-get -qq update
DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends install pgbouncer haproxy ssl-cert

# Patroni's sample has "inter 3s fall 3 rise 2", which would add several seconds.
cat >/etc/haproxy/haproxy.cfg <<END
global
    maxconn 100
listen primary
    bind 127.0.0.1:5000
    retries 0
    timeout connect 2s
    timeout check 2s
    timeout client 30m
    timeout server 30m
    option httpchk GET /primary
    default-server inter 200ms fall 2 rise 1 on-marked-down shutdown-sessions check port 8008
    server pg05 10.0.0.15:5432
    server pg06 10.0.0.16:5432
    server pg07 10.0.0.17:5432
END

echo "\"app\" \"$1\"" >/etc/pgbouncer/patroni.txt
cat >/etc/pgbouncer/patroni.ini <<END
[databases]
shop = host=127.0.0.1 port=5000
[pgbouncer]
listen_addr = *
listen_port = 7432
auth_type = scram-sha-256
auth_file = /etc/pgbouncer/patroni.txt
pool_mode = transaction
ignore_startup_parameters = extra_float_digits
server_login_retry = 0.1
; With the default, a login that meets the failover blocks the pool for 15 s.
server_connect_timeout = 1
server_tls_sslmode = require
client_tls_sslmode = require
client_tls_cert_file = /etc/ssl/certs/ssl-cert-snakeoil.pem
client_tls_key_file = /etc/ssl/private/ssl-cert-snakeoil.key
log_connections = 0
log_disconnections = 0
END

systemctl restart haproxy
systemd-run --uid postgres --property SupplementaryGroups=ssl-cert /usr/sbin/pgbouncer /etc/pgbouncer/patroni.ini
