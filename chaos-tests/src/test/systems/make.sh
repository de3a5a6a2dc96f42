#!/usr/bin/env bash
# make.sh NAME FILE: makes an image the way that its kind is made, of Debian's packages. As root.
set -euo pipefail
name=$1
out=$(realpath -m "$2")
here=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
chmod 755 "$work"
cd "$work"
readonly ROOT_UUID=7d3f6a52-1c0e-4b8a-9d11-5a2b3c4d5e6f

unpack() { # folder, packages
  local into=$1 deb
  shift
  apt-get -qq -o APT::Sandbox::User=root download "$@"
  for deb in ./*.deb; do dpkg-deb -x "$deb" "$into" && rm "$deb"; done
}

bootstrap() { # suite, options of mmdebstrap
  unshare --mount mmdebstrap --quiet --variant=apt --dpkgopt='path-exclude=/usr/share/doc/*' \
    --dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt=force-unsafe-io "${@:2}" "$1" root
  rm -f root/etc/resolv.conf root/etc/hostname
  : >root/etc/machine-id
}

busybox_tree() {
  mkdir -p root/{bin,sbin,etc,dev,proc,sys,run,tmp,root}
  cp /bin/busybox root/bin/
  chroot root /bin/busybox --install -s /bin
  echo 'root:x:0:0::/root:/bin/sh' >root/etc/passwd
}

# As `docker save` writes it.
container() { # file, configuration, folders that are its layers
  local file=$1 config=$2 layer names="" sums=""
  shift 2
  for layer in "$@"; do
    tar -C "$layer" -cf "$layer.tar" .
    names+=",\"$layer.tar\""
    sums+=",\"sha256:$(sha256sum <"$layer.tar" | cut -c-64)\""
  done
  printf '{"os":"linux","architecture":"amd64","config":%s,"rootfs":{"type":"layers","diff_ids":[%s]}}' "$config" "${sums#,}" >config.json
  printf '[{"Config":"config.json","RepoTags":["localhost/%s:latest"],"Layers":[%s]}]' "$name" "${names#,}" >manifest.json
  tar -cf "$file" manifest.json config.json "${@/%/.tar}"
}

disk() { # format, kind of partition table, file systems
  local format=$1 table="label: $2"$'\n' part at=1 mib
  shift 2
  for part in "$@"; do
    mib=$(($(stat -c %s "$part") >> 20))
    dd if="$part" of=disk.raw bs=1M seek="$at" conv=sparse,notrunc status=none
    table+="start=${at}MiB, size=${mib}MiB"$'\n'
    at=$((at + mib))
  done
  truncate -s "$((at + 1))M" disk.raw
  sfdisk -q --no-tell-kernel disk.raw <<<"$table"
  qemu-img convert -f raw -O "$format" disk.raw "$out"
}

program() {
  echo 'int printf(const char *, ...), getuid(void); int main(void) { printf("a program of user %d\n", getuid()); }' >program.c
}

# A server's packages and a shell, unpacked without their install scripts. The entry script is in entry/.
server_tree() { # user, packages
  local user=$1 packages
  shift
  # The servers run without Perl, locales and PostgreSQL's JIT compiler, which would double the size.
  mapfile -t packages < <(apt-get -s -o Dir::State::status=/dev/null --no-install-recommends install \
    bash dash coreutils findutils grep sed gosu "$@" | awk '/^Inst/ && $2 !~ /perl|llvm|libz3|locales|l10n/ { print $2 }')
  mkdir -p root/{etc,root,run,tmp,var,usr/local/bin}
  unpack root "${packages[@]}"
  rm -rf root/usr/share/{doc,locale,man} root/var/run
  chmod 700 root/root
  chmod 1777 root/tmp
  ln -s /run root/var/run
  printf '%s\n' 'root:x:0:0::/root:/bin/sh' "$user:x:999:999::/nonexistent:/bin/sh" >root/etc/passwd
  printf '%s\n' 'root:x:0:' "$user:x:999:" >root/etc/group
  cp "$here/entry/$name.sh" root/usr/local/bin/entry.sh
}

server() { # more fields of the configuration, more variables
  container "$out" '{"Entrypoint":["entry.sh"],"Env":["PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"'"${2:+,$2}],$1}" root
}

case "$name" in
  nginx)
    server_tree www-data nginx libnginx-mod-stream
    mkdir -p root/var/{lib,log}/nginx root/var/www/html
    ln -s ../sites-available/default root/etc/nginx/sites-enabled/
    sed -i '/listen \[::\]/d' root/etc/nginx/sites-available/default
    sed -i 's|^error_log.*|error_log /var/log/nginx/error.log notice;|' root/etc/nginx/nginx.conf
    ln -s /dev/stdout root/var/log/nginx/access.log
    ln -s /dev/stderr root/var/log/nginx/error.log
    server '"Cmd":["nginx","-g","daemon off;"],"StopSignal":"SIGQUIT","ExposedPorts":{"80/tcp":{}}'
    ;;
  postgres)
    server_tree postgres postgresql
    ln -srf root/usr/lib/postgresql/*/bin/* root/usr/local/bin/
    install -d -o 999 -g 999 -m 3777 root/run/postgresql root/var/lib/postgresql/data
    server '"Cmd":["postgres","-h","*"],"StopSignal":"SIGINT","Volumes":{"/var/lib/postgresql/data":{}}' \
      '"PGDATA=/var/lib/postgresql/data"'
    ;;
  mariadb)
    server_tree mysql mariadb-server-core mariadb-client-core
    install -d -o 999 -g 999 root/run/mysqld root/var/lib/mysql root/var/log/mysql
    ln -s /dev/stderr root/var/log/mysql/error.log
    printf '%s\n' '[mariadbd]' skip-name-resolve pid-file=/run/mysqld/mysqld.pid log-error=/var/log/mysql/error.log >root/etc/my.cnf
    server '"Cmd":["mariadbd"],"Volumes":{"/var/lib/mysql":{}}'
    ;;
  redis)
    server_tree redis redis-server
    install -d -o 999 -g 999 root/data
    server '"Cmd":["redis-server","--protected-mode","no","--logfile","/dev/stdout"],"WorkingDir":"/data","Volumes":{"/data":{}}'
    ;;
  kernel-*) # The package with the cloud kernel of a Debian release, from the mirror that this host uses.
    # shellcheck disable=SC2016 # apt expands it.
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror ${name#kernel-} main" >sources.list
    mkdir -p lists/partial
    apt=(-o "Dir::Etc::SourceList=$work/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$work/lists"
      -o Dir::State::status=/dev/null -o "Dir::Cache::pkgcache=$work/index" -o Dir::Cache::srcpkgcache=
      -o Acquire::Languages=none -o APT::Sandbox::User=root)
    apt-get -qq "${apt[@]}" update
    apt-get -qq "${apt[@]}" download "$(apt-cache "${apt[@]}" depends linux-image-cloud-amd64 | sed -n 's/.*Depends: \(linux-image\)/\1/p')"
    mv ./*.deb "$out"
    ;;
  scratch) # One static program: no /etc, /tmp, /proc or /dev.
    program
    mkdir root
    gcc -static -o root/program program.c
    container "$out" '{"Entrypoint":["/program"],"User":"65534:65534"}' root
    ;;
  distroless) # glibc and programs, no shell.
    unpack root libc6 libselinux1 libpcre2-8-0 coreutils
    echo 'nonroot:x:65532:65532::/home/nonroot:/sbin/nologin' >root/etc/passwd
    container docker.tar '{"Cmd":["id","-un"],"User":"nonroot","WorkingDir":"/home/nonroot"}' root
    skopeo copy -q docker-archive:docker.tar "oci-archive:$out"
    ;;
  musl) # As Alpine's containers: musl's loader, busybox.
    program
    busybox_tree
    unpack root musl
    unpack kit musl-dev
    cp "$here/probe.c" .
    for each in program probe; do
      gcc -nostdlib -no-pie -U_FORTIFY_SOURCE -o "root/bin/$each" "$each.c" kit/usr/lib/x86_64-linux-musl/crt{1,i,n}.o \
        -L"$(dirname "$(find root -type f -name libc.so)")" -lc -Wl,-dynamic-linker,"/$(cd root && find . -name 'ld-musl-*.so.1')"
    done
    container docker.tar '{"Cmd":["program"]}' root
    gzip -1 <docker.tar >"$out"
    ;;
  debian) # Layers by zstd, of which the second removes a file of the first.
    bootstrap bookworm
    mkdir -p more/etc
    touch more/etc/.wh.issue
    container docker.tar '{"Cmd":["bash","-c","test ! -e /etc/issue && dpkg --print-architecture"]}' root more
    skopeo copy -q --dest-compress-format zstd docker-archive:docker.tar "oci-archive:$out"
    ;;
  busybox-init) # As Alpine's root file systems: a tar, an inittab.
    busybox_tree
    ln -s /bin/busybox root/sbin/init
    echo ID=alpine >root/etc/os-release
    printf '%s\n' '::once:/bin/touch /tmp/up' '::shutdown:/bin/umount -a -r' >root/etc/inittab
    tar -C root -czf "$out" .
    ;;
  sysvinit) # As Devuan: a file system without a partition table.
    bootstrap bookworm --include=sysvinit-core
    mkfs.ext4 -q -d root "$out" 1G
    ;;
  systemd) # Debian 13 as a tar, without a kernel.
    bootstrap trixie --include=systemd-sysv,udev
    tar -C root -cf "$out" .
    ;;
  resolved) # As Ubuntu without a network configuration: systemd-resolved, but no DHCP client.
    bootstrap bookworm --include=systemd-sysv,systemd-resolved
    ln -s ../run/systemd/resolve/stub-resolv.conf root/etc/resolv.conf
    tar -C root -cf "$out" .
    ;;
  cloud) # As Debian's and Ubuntu's cloud images: qcow2, GPT, initramfs-tools, cloud-init.
    bootstrap bookworm --include=systemd-sysv,udev,linux-image-cloud-amd64,zstd,cloud-init
    echo "UUID=$ROOT_UUID / ext4 defaults 0 1" >root/etc/fstab
    # It shall ask no server of metadata.
    printf '%s\n' 'datasource_list: [NoCloud, None]' 'network: {config: disabled}' >root/etc/cloud/cloud.cfg.d/99-local.cfg
    mkfs.ext4 -q -U "$ROOT_UUID" -d root root.fs 2G
    disk qcow2 gpt root.fs
    ;;
  seed) # What cloud-init is told.
    echo 'instance-id: first' >meta-data
    printf '%s\n' '#cloud-config' 'ssh_genkeytypes: []' 'write_files: [{path: /etc/seeded, content: by cloud-init}]' >user-data
    xorriso -as mkisofs -quiet -V cidata -J -R -o "$out" meta-data user-data
    ;;
  fedora-like) # VMDK, btrfs, a /boot of its own with boot loader entries, dracut.
    bootstrap bookworm --include=systemd-sysv,udev,dracut,dracut-config-generic,btrfs-progs,zstd,linux-image-cloud-amd64
    version=$(ls root/lib/modules)
    rm -f root/vmlinuz* root/initrd.img*
    mv root/boot boot
    mkdir -p root/boot boot/loader/entries
    mv "boot/initrd.img-$version" "boot/initramfs-$version.img"
    printf '%s\n' "version $version" "linux /vmlinuz-$version" "initrd /initramfs-$version.img" \
      "options root=UUID=$ROOT_UUID ro rhgb" >"boot/loader/entries/$version.conf"
    printf '%s\n' "UUID=$ROOT_UUID / btrfs defaults 0 0" 'LABEL=boot /boot ext4 defaults 0 0' >root/etc/fstab
    mkfs.ext4 -q -L boot -d boot boot.fs 256M
    truncate -s 2G root.fs
    mkfs.btrfs -q -U "$ROOT_UUID" --rootdir root root.fs
    disk vmdk gpt boot.fs root.fs
    ;;
  arch-like) # VHDX, MBR, all programs in /usr/bin, kernel and initrd without a version in their names, an empty fstab.
    bootstrap bookworm --include=systemd-sysv,udev,linux-image-cloud-amd64,zstd
    rm -f root/vmlinuz* root/initrd.img*
    mv root/boot/vmlinuz-* root/boot/vmlinuz-linux
    mv root/boot/initrd.img-* root/boot/initramfs-linux.img
    cp -an root/usr/sbin/. root/usr/bin/
    rm -r root/usr/sbin
    ln -s bin root/usr/sbin
    mkdir -p root/boot/grub
    printf '%s\n' "menuentry 'Linux' {" "linux /boot/vmlinuz-linux root=UUID=$ROOT_UUID rw net.ifnames=0" \
      'initrd /boot/initramfs-linux.img' '}' >root/boot/grub/grub.cfg
    mkfs.ext4 -q -U "$ROOT_UUID" -d root root.fs 2G
    disk vhdx dos root.fs
    ;;
  *)
    echo "make.sh: no image is called $name" >&2
    exit 2
    ;;
esac
