#!/bin/sh
# Runs PostgreSQL, and commits numbered rows without end. Row N also counts a use of row N/2, which rewrites old pages.
# Prints "resumed at N" with the last row that the database has, and "committed N" after each commit.
set -eu
serve.sh &
sql() { client.sh psql -qAt -v ON_ERROR_STOP=1 "$@"; }
sql -c 'create extension if not exists amcheck' \
  -c 'create table if not exists ledger (id int primary key, uses int, body text)'
row=$(sql -c 'select coalesce(max(id), 0) from ledger')
echo "resumed at $row"
while :; do
  row=$((row + 1))
  echo "with used as (update ledger set uses = uses + 1 where id = $((row / 2)))
    insert into ledger values ($row, 0, repeat(md5('$row'), 30)) returning 'committed ' || id;"
done | sql
