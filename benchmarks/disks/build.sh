#!/usr/bin/env bash
# build.sh DIRECTORY: builds the guest of `bench disks` and `soak postgres`, with Debian's PostgreSQL. Needs root.
# DIRECTORY receives layer.tar, and diskload for use outside a guest.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
mkdir "$1"
cd "$1"

# The server runs without Perl, locales and its JIT compiler, which would double the size.
mapfile -t packages < <(apt-get -s -o Dir::State::status=/dev/null --no-install-recommends install \
  dash coreutils gosu postgresql | awk '/^Inst/ && $2 !~ /perl|llvm|libz3|locales|l10n/ { print $2 }')
apt-get -qq -o APT::Sandbox::User=root download "${packages[@]}"

mkdir -p root/{data,dev,etc,proc,root,run,sys,tmp,usr/{bin,lib,lib64}}
chmod 1777 root/tmp
ln -s usr/{bin,lib,lib64} root/
ln -s bin root/usr/sbin
ln -s usr/bin root/sbin
for deb in ./*.deb; do
  dpkg-deb --fsys-tarfile "$deb" | tar -x --keep-directory-symlink -C root
  rm "$deb"
done
rm -rf root/usr/share/{doc,locale,man}
printf '%s\n' 'root:x:0:0::/root:/bin/sh' 'postgres:x:999:999::/tmp:/bin/sh' >root/etc/passwd
printf '%s\n' 'root:x:0:' 'postgres:x:999:' >root/etc/group
ln -srf root/usr/lib/postgresql/*/bin/* root/usr/bin/

gcc -O2 -Wall -Werror -static -o diskload "$here/diskload.c"
install diskload "$here"/guest/*.sh root/usr/bin/
tar -C root -cf layer.tar .
rm -r root
