#!/bin/sh
# client.sh PROGRAM...: waits until PostgreSQL accepts connections, and runs a client program.
export PGHOST=/tmp PGUSER=postgres PGDATABASE=postgres
until pg_isready -q; do sleep 0.2; done
exec "$@"
