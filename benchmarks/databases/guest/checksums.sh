#!/bin/sh
# Prints a checksum of the documents in Redis, and one of those in PostgreSQL.
set -eu

# A dump ends with the CRC-64 of its value.
redis-cli -e -s /tmp/redis.sock eval "
  local sums = {}
  while true do
    local dump = redis.call('dump', 'document:' .. #sums + 1)
    if not dump then return #sums .. ' ' .. redis.sha1hex(table.concat(sums)) end
    sums[#sums + 1] = dump:sub(-8)
  end" 0
psql -h /tmp -U postgres -Atc 'select count(*), sum(hashtextextended(body, id)) from documents'
