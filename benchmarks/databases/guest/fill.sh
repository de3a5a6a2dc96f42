#!/bin/sh
# Runs in a chroot while the image is built. Fills both databases, and saves them in /seed with their checksums.
set -eu
export PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin LC_ALL=C

gosu postgres initdb --no-sync --auth=trust --encoding=SQL_ASCII /data
echo 'host all all all trust' >/data/pg_hba.conf
echo 'local all all trust' >>/data/pg_hba.conf
printf '%s\n' "unix_socket_directories = '/tmp'" 'dynamic_shared_memory_type = sysv' 'jit = off' \
  'max_parallel_workers_per_gather = 0' >>/data/postgresql.conf
# Minimal logging keeps a second copy of the text out of the write-ahead log.
gosu postgres pg_ctl start --wait -D /data -o '-h "" -F -c wal_level=minimal -c max_wal_senders=0'
psql -h /tmp -U postgres -v ON_ERROR_STOP=1 <<'SQL'
begin;
create table documents (id int, revision int, body text);
copy documents from '/tmp/postgres.input' (format csv, freeze);
alter table documents add primary key (id);
create table notes (id int primary key, body text);
commit;
analyze;
SQL

redis-server --port 0 --unixsocket /tmp/redis.sock --dir /seed --save '' --rdbcompression no &
until redis-cli -s /tmp/redis.sock ping; do sleep 0.1; done
redis-cli -s /tmp/redis.sock --pipe </tmp/redis.input
checksums.sh >/seed/checksums
redis-cli -s /tmp/redis.sock shutdown save
wait

# Compressed, so that a host that has the image has none of the blocks that the guest writes.
gosu postgres pg_ctl stop --wait -D /data
tar -C /data -c . | zstd -q --fast=1 -o /seed/postgres.tar.zst
