#!/usr/bin/env bash
# wordpress.sh DIRECTORY: builds DIRECTORY/layer.tar, with Debian's WordPress, PHP, MariaDB and Caddy. Needs root.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
mkdir "$1"
cd "$1"

mapfile -t packages < <(apt-get -s -o Dir::State::status=/dev/null --no-install-recommends install \
  busybox-static php-cli php-mysql php-getid3 mariadb-server-core | awk '/^Inst/ && $2 !~ /perl|debconf|dpkg|ucf/ { print $2 }')
apt-get -qq -o APT::Sandbox::User=root download "${packages[@]}" wordpress caddy

mkdir -p root/{dev,etc,proc,root,run,sys,tmp,usr/{bin,lib,lib64},var/lib/mysql}
chmod 1777 root/tmp
ln -s usr/{bin,lib,lib64} root/
ln -s bin root/usr/sbin
ln -s usr/bin root/sbin
for deb in ./*.deb; do
  dpkg-deb --fsys-tarfile "$deb" | tar -x --keep-directory-symlink -C root
  rm "$deb"
done
rm -rf root/usr/share/{doc,locale,man}
for applet in $(root/usr/bin/busybox --list); do
  [ -e "root/usr/bin/$applet" ] || ln -s busybox "root/usr/bin/$applet"
done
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
