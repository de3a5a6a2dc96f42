#!/bin/sh
# Creates the database and the user that the variables of the official MariaDB image name.
set -eu
case $1 in
  -*) set -- mariadbd "$@" ;;
  mariadbd) ;;
  *) exec "$@" ;;
esac
if [ "$(id -u)" = 0 ]; then
  mkdir -p /var/lib/mysql /run/mysqld
  chown mysql:mysql /var/lib/mysql /run/mysqld
  exec gosu mysql "$0" "$@"
fi

if [ ! -d /var/lib/mysql/mysql ]; then
  database=${MARIADB_DATABASE:-$MYSQL_DATABASE}
  user=${MARIADB_USER:-$MYSQL_USER}
  mariadb-install-db --datadir=/var/lib/mysql --skip-test-db --skip-name-resolve --force >/dev/null
  mariadbd --bootstrap <<END
flush privileges;
create database \`$database\`;
grant all on *.* to root@'%' identified by '${MARIADB_ROOT_PASSWORD:-$MYSQL_ROOT_PASSWORD}' with grant option;
grant all on \`$database\`.* to '$user'@'%' identified by '${MARIADB_PASSWORD:-$MYSQL_PASSWORD}';
END
fi
exec "$@" --skip-name-resolve
