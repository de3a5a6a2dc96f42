#!/bin/sh
# Runs PostgreSQL on /data. The first start creates the database.
set -eu
if [ ! -e /data/created ]; then
  rm -rf /data/postgres
  install -d -o postgres -m 700 /data/postgres
  gosu postgres initdb --no-sync --data-checksums --auth=trust /data/postgres
  sync -f /data
  touch /data/created
  sync -f /data
fi
# After a crash, another process may have the id in this file.
rm -f /data/postgres/postmaster.pid
exec gosu postgres postgres -D /data/postgres -k /tmp -h '' -c jit=off
