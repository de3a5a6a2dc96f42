#!/usr/bin/env bash
# make.sh NAME FILE: makes an image the way that its kind is made, of Debian's packages. As root.
set -euo pipefail
name=$1
out=$(realpath -m "$2")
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

case "$name" in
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
    gcc -nostdlib -no-pie -o root/bin/program program.c kit/usr/lib/x86_64-linux-musl/crt{1,i,n}.o \
      -L"$(dirname "$(find root -type f -name libc.so)")" -lc -Wl,-dynamic-linker,"/$(cd root && find . -name 'ld-musl-*.so.1')"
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
