#!/usr/bin/env bash
# build-images.sh DIRECTORY: writes the root file system of each of the shop's images, from Debian's packages. Run it as root.
# build-images.sh DIRECTORY NAME PACKAGE...: writes another image in the same way.
set -euo pipefail
mkdir -p "${1:?usage: build-images.sh DIRECTORY}"
out=$(realpath "$1")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

image() { # name, packages
  local name=$1 archive program
  shift
  [ ! -e "$out/$name.tar" ] || return 0
  # The shop needs neither Perl nor locales nor PostgreSQL's JIT compiler.
  apt-get --simulate --no-install-recommends -o Dir::State::status=/dev/null install busybox-static "$@" |
    awk '$1 == "Inst" && $2 !~ /perl|llvm|libz3|locales|l10n/ { print $2 }' |
    xargs apt-get -qq -o APT::Sandbox::User=root download
  mkdir -p root/{etc,run,tmp,data,usr/{bin,sbin,lib,lib64,local/bin},var/{lib,log}/nginx}
  ln -s usr/bin usr/sbin usr/lib usr/lib64 root/
  for archive in ./*.deb; do dpkg-deb --fsys-tarfile "$archive" | tar -x --keep-directory-symlink -C root; done
  rm -rf ./*.deb root/usr/share/{doc,locale,man}
  for program in sh cat mv rm sed sleep; do
    [ -e "root/bin/$program" ] || ln -s busybox "root/bin/$program"
  done
  for program in root/usr/lib/postgresql/*/bin/*; do
    [ ! -e "$program" ] || ln -s "${program#root}" root/usr/local/bin/
  done
  printf '%s\n' root:x:0:0::/:/bin/sh service:x:999:999::/:/bin/sh >root/etc/passwd
  printf '%s\n' root:x:0: service:x:999: >root/etc/group
  chown 999:999 root/data
  chmod 1777 root/tmp
  tar -C root -cf "$out/$name.new" .
  mv "$out/$name.new" "$out/$name.tar"
  rm -rf root
}

if [ $# -gt 1 ]; then
  image "${@:2}"
  exit
fi
image nginx nginx
image redis redis-server
image postgres postgresql
image app postgresql-client redis-tools
