#!/bin/sh
# The guest's main command. Loads the seeds, so that all data is written by the guest, and runs both servers.
set -eu
export PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin LC_ALL=C

# Direct reads keep the seeds out of the page cache.
mkfifo /tmp/dump.rdb
dd if=/seed/dump.rdb of=/tmp/dump.rdb iflag=direct bs=1M status=none &
redis-server --protected-mode no --unixsocket /tmp/redis.sock --unixsocketperm 777 --dir /tmp --save '' \
  --rdbcompression no --rdbchecksum no &
dd if=/seed/postgres.tar.zst iflag=direct bs=1M status=none | zstd -dc --no-check | tar -C /data -x
sync
until [ "$(redis-cli -s /tmp/redis.sock ping 2>&1)" = PONG ]; do sleep 2; done
exec gosu postgres postgres -D /data -h '*'
