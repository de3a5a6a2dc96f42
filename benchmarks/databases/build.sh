#!/usr/bin/env bash
# build.sh MIB DIRECTORY: builds the guest of `bench migrate`, with MIB of text in Redis and PostgreSQL. Needs root.
# DIRECTORY receives disk.ext4, and notes.txt with other text for the client to write.
# The databases are filled here, because an emulated guest would need many minutes for that.
set -euo pipefail
readonly NOTES_BYTES=$((8 << 20)) REDIS_VALUE_BYTES=8000 POSTGRES_ROW_BYTES=960
half_bytes=$(($1 << 19))
here=$(dirname "$(realpath "$0")")
mkdir "$2"
cd "$2"

unpack() { # directory, packages
  local deb
  apt-get -qq -o APT::Sandbox::User=root download "${@:2}"
  for deb in ./*.deb; do dpkg-deb -x "$deb" "$1" && rm "$deb"; done
}

# The servers run without Perl, locales and PostgreSQL's JIT compiler, which would double the size.
mapfile -t packages < <(apt-get -s -o Dir::State::status=/dev/null --no-install-recommends install \
  dash coreutils diffutils findutils gosu zstd tar postgresql redis-server |
  awk '/^Inst/ && $2 !~ /perl|llvm|libz3|locales|l10n/ { print $2 }')
unpack root "${packages[@]}"
rm -rf root/usr/share/{doc,locale,man}
mkdir -p root/{dev,etc,proc,root,run,seed,sys,tmp,usr/local/bin}
chmod 1777 root/tmp
install -d -o 999 -g 999 -m 700 root/data
printf '%s\n' 'root:x:0:0::/root:/bin/sh' 'postgres:x:999:999::/data:/bin/sh' >root/etc/passwd
printf '%s\n' 'root:x:0:' 'postgres:x:999:' >root/etc/group
ln -srf root/usr/lib/postgresql/*/bin/* root/usr/local/bin/
install "$here"/guest/*.sh root/usr/local/bin/

# No text is used twice. AMD's generated register lists are left out, because they compress unusually well.
unpack source "$(apt-cache depends linux-source | awk '/Depends:/ { print $2; exit }')"
bytes=$((NOTES_BYTES + 2 * half_bytes))
head -c "$bytes" <(tar -xOf source/usr/src/linux-source-*.tar.xz --exclude='*/drm/amd/include' |
  tr -cd '\t\n -~') >text
if (($(stat -c %s text) < bytes)); then
  echo "build.sh: Linux's source has less than $1 MiB of text. Choose a smaller size." >&2
  exit 1
fi
head -c "$NOTES_BYTES" text >notes.txt

records() { # offset, bytes of a record, Perl code that prints record number $.
  dd if=text bs=1M iflag=skip_bytes,count_bytes skip="$1" count="$half_bytes" status=none |
    perl -ne "BEGIN { \$/ = \\$2 } $3"
}
# shellcheck disable=SC2016 # Perl expands these.
{
  records "$NOTES_BYTES" "$REDIS_VALUE_BYTES" \
    'printf "*3\r\n\$3\r\nSET\r\n\$%d\r\n%s\r\n\$%d\r\n%s\r\n", length("document:$."), "document:$.", length, $_' \
    >root/tmp/redis.input
  records "$((NOTES_BYTES + half_bytes))" "$POSTGRES_ROW_BYTES" 's/"/""/g; print "$.,0,\"$_\"\n"' \
    >root/tmp/postgres.input
}
rm -r text source

# The namespaces keep the servers off the host's network, and end them when the script exits.
unshare --mount --net --ipc --pid --fork --kill-child sh -c \
  'mount --rbind /dev root/dev && mount -t proc proc root/proc && exec chroot root /usr/local/bin/fill.sh'
find root/data root/tmp -mindepth 1 -delete

# The guest must not write inode tables in the background.
mkfs.ext4 -q -E lazy_itable_init=0,lazy_journal_init=0 -d root disk.ext4 "$((640 + 7 * $1 / 4))M"
rm -r root
