#!/usr/bin/env bash
# wordpress.sh DIRECTORY: builds DIRECTORY/layer.tar, with Debian's WordPress, PHP and MariaDB. Needs root.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
mkdir "$1"
cd "$1"

"$here/debian-root.sh" "php-cli php-mysql php-getid3 mariadb-server-core" wordpress
mkdir -p root/var/lib/mysql
ln -srf root/usr/bin/php[0-9]*.[0-9] root/usr/bin/php
printf '%s\n' 'root:x:0:0::/root:/bin/sh' 'www-data:x:33:33::/tmp:/bin/sh' >root/etc/passwd
printf '%s\n' 'root:x:0:' 'www-data:x:33:' >root/etc/group
printf '%s\n' extension={mysqlnd,mysqli,ctype,fileinfo} zend_extension=opcache opcache.enable_cli=1 \
  opcache.validate_timestamps=0 max_execution_time=0 display_errors=stderr >"$(echo root/etc/php/*/cli)/php.ini"
cp "$here"/wordpress/*.php root/usr/share/wordpress/
install -d -o 33 -g 33 root/usr/share/wordpress/wp-content/uploads

# The image holds an initialized database, which fills the service's empty volume.
printf '%s\n' 'create database mysql;' 'use mysql;' "$(cat root/usr/share/m*/m*_system_tables.sql)" 'create database wordpress;' |
  chroot root mariadbd --no-defaults --bootstrap --user=root --datadir=/var/lib/mysql --innodb-log-file-size=8M --innodb-use-native-aio=0
tar -C root -cf layer.tar .
rm -r root
