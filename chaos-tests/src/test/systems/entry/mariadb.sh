#!/bin/sh
set -eu
if [ "$(id -u)" = 0 ]; then
  chown -R mysql: /var/lib/mysql
  exec gosu mysql "$0" "$@"
fi
if [ ! -d /var/lib/mysql/mysql ]; then
  mariadb-install-db --datadir=/var/lib/mysql --auth-root-authentication-method=normal --skip-name-resolve
fi
exec "$@"
