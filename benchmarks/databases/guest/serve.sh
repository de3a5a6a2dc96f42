#!/bin/sh
# The guest's main command. Loads the seeds, so that all data is written by the guest, and runs both servers.
set -eu
export PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin LC_ALL=C

redis-server --protected-mode no --unixsocket /tmp/redis.sock --unixsocketperm 777 --dir /seed --save '' \
  --rdbcompression no &
until [ "$(redis-cli -s /tmp/redis.sock ping 2>&1)" = PONG ]; do sleep 2; done
# The seeds must not stay in the page cache. PostgreSQL's files reuse the pages that this frees.
dd if=/seed/dump.rdb iflag=nocache count=0 status=none
dd if=/seed/postgres.tar.zst iflag=direct bs=1M status=none | zstd -dc --no-check | tar -C /data -x
sync
exec gosu postgres postgres -D /data -h '*'
