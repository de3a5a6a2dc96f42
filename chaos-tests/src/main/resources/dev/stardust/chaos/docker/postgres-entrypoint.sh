#!/bin/sh
# Behaves like the entry point of the official PostgreSQL image, on which Testcontainers' modules rely.
set -eu
case $1 in
  -*) set -- postgres "$@" ;;
  postgres) ;;
  *) exec "$@" ;;
esac
if [ "$(id -u)" = 0 ]; then
  [ -e /var/run ] || ln -s /run /var/run
  mkdir -p "$PGDATA" /run/postgresql
  chown postgres:postgres "$PGDATA" /run/postgresql
  chmod 700 "$PGDATA"
  exec gosu postgres "$0" "$@"
fi

if [ -s "$PGDATA/PG_VERSION" ]; then
  echo 'PostgreSQL Database directory appears to contain a database; Skipping initialization'
  exec "$@"
fi
user=${POSTGRES_USER:-postgres}
database=${POSTGRES_DB:-$user}
echo "${POSTGRES_PASSWORD:?the superuser needs a password}" | initdb --username="$user" --pwfile=/dev/fd/0
echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
printf '%s\n' "listen_addresses = '*'" 'jit = off # The image has no LLVM.' >>"$PGDATA/postgresql.conf"

# The temporary server has no TCP port. It logs the line 'ready to accept connections' for the first time.
shift
pg_ctl --options="$* -c listen_addresses=''" --wait --timeout=600 start
sql() { psql -v ON_ERROR_STOP=1 --username="$user" --no-password --no-psqlrc "$@"; }
[ "$database" = postgres ] || echo 'create database :"name"' | sql --dbname=postgres -v name="$database"
for script in /docker-entrypoint-initdb.d/*.sql; do
  [ ! -e "$script" ] || sql --dbname="$database" --file="$script"
done
pg_ctl --mode=fast --wait --timeout=600 stop
echo 'PostgreSQL init process complete; ready for start up.'
exec postgres "$@"
