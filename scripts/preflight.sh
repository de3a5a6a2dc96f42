# Checks the host before anything is installed or built; sourced by the launcher. Takes well under a second.
# Each problem is printed with the command that fixes it. As root it is fixed if possible; otherwise the exit code is 6.

readonly EXIT_REFUSED=6
# Not exported: a node would treat it as an override of its node.yaml.
STARDUST_HYPERVISOR=${STARDUST_HYPERVISOR:-auto}
preflight_failed=

problem() { # problem, remedy
  printf 'stardust: %s\n  fix it with: %s\n' "$1" "$2" >&2
  preflight_failed=1
}

# Prints why KVM cannot be used, or nothing if it can.
kvm_missing() {
  local dev=${STARDUST_KVM_DEVICE:-/dev/kvm}
  if [ ! -e "$dev" ]; then
    printf '%s is missing: this machine has no KVM, or its module is not loaded\n' "$dev"
  elif [ ! -r "$dev" ] || [ ! -w "$dev" ]; then
    printf '%s cannot be opened by user %s: owner %s, mode %s\n' "$dev" "$(id -un)" "$(stat -c '%U:%G' "$dev")" "$(stat -c '%a' "$dev")"
  fi
}

kvm_remedy() {
  local dev=${STARDUST_KVM_DEVICE:-/dev/kvm}
  if [ ! -e "$dev" ]; then
    printf '%s\n' "sudo modprobe kvm_amd || sudo modprobe kvm_intel   (in a cloud VM: choose a type with nested virtualization)"
  else
    printf '%s\n' "sudo usermod -aG $(stat -c '%G' "$dev") $(id -un) && newgrp $(stat -c '%G' "$dev")   (or: sudo chmod 666 $dev)"
  fi
}

# Without KVM guests run on QEMU, unless the user asked for KVM. If the user asked for QEMU, KVM is not checked.
preflight_kvm() {
  local missing
  [ "$STARDUST_HYPERVISOR" != qemu ] || return 0
  if [ "$(id -u)" -eq 0 ]; then load_kvm; fi
  missing=$(kvm_missing)
  [ -n "$missing" ] || return 0
  if [ "$STARDUST_HYPERVISOR" = kvm ]; then
    problem "$missing" "$(kvm_remedy)   (or let QEMU run the guests: --hypervisor auto)"
  else
    printf 'stardust: %s; guests run on QEMU, which is slower\n' "$missing" >&2
  fi
}

# Checks the architecture, tool versions and disk space that a build needs.
preflight_build() {
  local machine maven java
  machine=$(uname -m)
  [ "$machine" = x86_64 ] || problem "this machine is $machine; Stardust's guests and VMM need x86-64" "use a machine with an x86-64 processor"
  if command -v mvn >/dev/null; then
    maven=$(mvn -v 2>/dev/null | sed -n 's/\x1b\[[0-9;]*m//g; s/^Apache Maven \([0-9.]*\).*/\1/p')
    case "$maven" in
      3.[0-5].* | 3.6.[0-2] | [12].* | 4.*)
        problem "Maven $maven is not supported: version 3.6.3 to 3.9 is required" "put a supported Maven first in PATH (https://maven.apache.org/download.cgi)"
        ;;
    esac
  fi
  if command -v javac >/dev/null || [ -n "${JAVA_HOME:-}" ]; then
    java=$("${JAVA_HOME:+$JAVA_HOME/bin/}javac" -version 2>&1 | sed -n 's/^javac \([0-9]*\).*/\1/p')
    if [ "${java:-0}" -lt 17 ] || [ "${java:-0}" -gt 25 ]; then
      problem "JDK ${java:-unknown} is not supported: version 17 to 25 is required" "export JAVA_HOME=/path/to/jdk   (Debian: $(jdk_package))"
    fi
  fi
  if command -v node >/dev/null && [ "$(node -p 'parseInt(process.versions.node)')" -lt 18 ]; then
    problem "Node.js $(node -v) is too old for the dashboard: version 18.17 or later is required" "put a newer Node.js first in PATH (https://nodejs.org/en/download)"
  fi
  preflight_disk "$root" "${STARDUST_NEED_DISK_MIB:-5000}"
  [ -z "$preflight_failed" ] || exit "$EXIT_REFUSED"
}

# After 'sudo ./stardust up', the build's files belong to root.
preflight_owner() { # directory of the build's output
  [ -e "$1" ] && [ ! -w "$1" ] || return 0
  problem "cannot write to $1, which user $(stat -c %U "$1") has built" "sudo chown -R $(id -un) $(printf %q "$root")"
  exit "$EXIT_REFUSED"
}

preflight_memory() {
  local need_mib=${STARDUST_NEED_MEMORY_MIB:-4000} have_kib
  have_kib=$(awk '/^MemAvailable:/{print $2}' /proc/meminfo)
  if [ "$((have_kib / 1024))" -lt "$need_mib" ]; then
    problem "$((have_kib / 1024)) MiB of memory available, $need_mib MiB needed" "stop other programs, or use a larger machine"
  fi
}

preflight_disk() { # folder, MiB
  local have_kib
  have_kib=$(df -Pk "$1" | awk 'NR==2{print $4}')
  if [ "$((have_kib / 1024))" -lt "$2" ]; then
    problem "$((have_kib / 1024)) MiB free in $1, $2 MiB needed" "df -h $1   (and free some space)"
  fi
}

preflight_shm() {
  if [ ! -d /dev/shm ] || [ ! -w /dev/shm ]; then
    problem "/dev/shm is missing or not writable" "sudo mount -t tmpfs -o mode=1777 tmpfs /dev/shm"
  fi
}

preflight_tmp() {
  local dir=${TMPDIR:-/tmp} file
  if ! file=$(mktemp "$dir/stardust-exec.XXXXXX" 2>/dev/null); then
    problem "the temporary directory $dir is not writable" "export TMPDIR=/path/to/writable/directory"
    return
  fi
  printf '#!/bin/sh\nexit 0\n' >"$file"
  chmod 700 "$file"
  "$file" 2>/dev/null || problem "the temporary directory $dir is mounted noexec: native libraries cannot be loaded from it" \
    "export TMPDIR=\$HOME/.cache && mkdir -p \$TMPDIR   (or: sudo mount -o remount,exec $dir)"
  rm -f "$file"
}

# Debian 13 has no JDK 17, and the default JDK of Ubuntu 22.04 is too old.
jdk_package() {
  if [[ $(apt-cache show openjdk-17-jdk-headless 2>/dev/null) == Package:* ]]; then
    echo openjdk-17-jdk-headless
  else
    echo default-jdk-headless
  fi
}

# Prints the packages unless the program or file exists.
want() { # program or absolute path, packages... (default: the program's name)
  case "$1" in
    /*) [ ! -e "$1" ] || return 0 ;;
    *) if command -v "$1" >/dev/null || [ -x "/usr/sbin/$1" ] || [ -x "/sbin/$1" ]; then return 0; fi ;;
  esac
  [ $# -eq 1 ] || shift
  printf '%s\n' "$@"
}

# Prints the missing Debian packages. A need is a command of the launcher, or a constant of Need.java in lower case.
packages_for() { # needs...
  local need
  for need; do
    case "$need" in
      build)
        command -v javac >/dev/null || jdk_package
        want mvn maven
        want npm # For the dashboard.
        want gcc
        want /usr/include/stdio.h libc6-dev
        want /usr/include/linux/kvm.h linux-libc-dev
        want ld binutils
        want setsid util-linux
        ;;
      check) want shellcheck ;;
      package) packages_for qemu ;; # The build must run a guest to record the classes that a worker loads.
      node)
        packages_for qemu images
        # Only root can host cluster networks. Other users get an error when they first need virtiofsd.
        [ "$(id -u)" -ne 0 ] || packages_for network wireguard virtiofsd haproxy
        ;;
      demo)
        packages_for qemu images namespaces
        [ "$(id -u)" -ne 0 ] || packages_for network wireguard
        ;;
      test)
        packages_for check linux lab wireguard containers qemu_img memcached browser registry ssh git haproxy pebble curl
        want iptables
        want xorriso
        want /usr/lib/ISOLINUX/isolinux.bin isolinux
        want /usr/lib/syslinux/modules/bios/ldlinux.c32 syslinux-common
        want grub-mkrescue grub-common
        want /usr/lib/grub/i386-pc grub-pc-bin
        want mformat mtools
        want nbdcopy libnbd-bin
        want /usr/sbin/mkfs.xfs xfsprogs
        want fsck.erofs erofs-utils
        want mkfs.btrfs btrfs-progs
        want sfdisk fdisk
        want buildah
        want sbsign sbsigntool
        want openssl
        want /usr/share/shim/debian-uefi-ca.der shim-unsigned
        want /usr/bin/node nodejs
        want /usr/bin/python3 python3
        want tcpdump
        want rsync
        want sqlite3
        want redis-check-rdb redis-tools
        want gpg
        want gpg-agent
        ;;
      qemu)
        want qemu-system-x86_64 qemu-system-x86
        want setpriv util-linux
        ;;
      images)
        want mmdebstrap
        want mkfs.ext4 e2fsprogs
        want busybox busybox-static
        want depmod kmod
        want tar
        if [ "$(id -u)" -ne 0 ]; then
          want fakeroot
          want newuidmap uidmap # mmdebstrap creates a user namespace.
        fi
        ;;
      linux)
        packages_for qemu images network
        want passt
        ;;
      lab) # Its kernel is only unpacked, not installed.
        packages_for qemu images network virtiofsd
        want /usr/share/seabios/bios-256k.bin seabios
        ;;
      namespaces)
        want ip iproute2
        want unshare util-linux
        ;;
      network)
        packages_for namespaces
        want nft nftables
        want dnsmasq dnsmasq-base
        want conntrack
        want sysctl procps
        ;;
      wireguard)
        want wg wireguard-tools # Never install it with its recommendations, which include a kernel.
        want wireguard-go
        ;;
      virtiofsd) # On Debian 12 it comes with QEMU.
        if [ ! -x /usr/lib/qemu/virtiofsd ] && [ ! -x /usr/libexec/virtiofsd ] && apt-cache show virtiofsd >/dev/null 2>&1; then
          echo virtiofsd
        fi
        ;;
      registry)
        want docker-registry
        want skopeo
        packages_for nginx
        ;;
      nginx) want nginx nginx-light ;;
      containers) want systemd-nspawn systemd-container ;;
      browser) want chromedriver chromium chromium-driver fonts-dejavu-core ;;
      qemu_img) want qemu-img qemu-utils ;;
      memcached) want /usr/bin/memcached memcached ;;
      ssh) want ssh openssh-client ;;
      borg) want borg borgbackup ;;
      mksquashfs) want mksquashfs squashfs-tools ;;
      caddy | casync | curl | fio | git | haproxy | iperf3 | lintian | pebble | restic | wrk | zstd) want "$need" ;;
      *)
        echo "stardust: scripts/preflight.sh lists no packages for '$need'" >&2
        exit 1
        ;;
    esac
  done
}

missing_packages() { # needs...
  packages_for build "$@" | sort -u
}

preflight_tools() { # needs...
  local packages
  packages=$(missing_packages "$@" | tr '\n' ' ')
  packages=${packages% }
  [ -n "$packages" ] || return 0
  if ! command -v apt-get >/dev/null; then
    problem "required packages are missing, and this system has no apt-get: $packages" "install the equivalent packages of your distribution"
  elif [ "$(id -u)" -ne 0 ]; then
    problem "Debian packages are missing: $packages" "sudo apt-get update && sudo apt-get install -y --no-install-recommends $packages"
  else
    # The choice of packages depends on apt's lists, which a new machine may lack. One broken source is not fatal.
    apt-get update -qq >/tmp/stardust-apt.$$.log 2>&1 || true
    packages=$(missing_packages "$@" | paste -sd' ')
    echo "stardust: installing $packages" >&2
    # The tests start their own image registry; Debian's service would otherwise start and listen on all addresses.
    if [[ $packages == *docker-registry* && -d /run/systemd/system ]]; then systemctl mask docker-registry >&2 || true; fi
    # memcached runs only in guests.
    if [[ $packages == *memcached* && -d /run/systemd/system ]]; then systemctl mask memcached >&2 || true; fi
    # Nodes and tests start their own proxies. Debian's services could take port 80, so they stay off until a user enables them.
    local proxies=() service
    for service in haproxy caddy nginx; do
      if [[ " $packages " == *" $service"* && -d /run/systemd/system ]]; then proxies+=("$service"); fi
    done
    [ ${#proxies[@]} -eq 0 ] || systemctl --quiet mask "${proxies[@]}" >&2 || true
    # shellcheck disable=SC2086
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $packages \
      >>/tmp/stardust-apt.$$.log 2>&1 || {
      # After dpkg's first error, the log only lists the packages that depend on the failed one.
      grep -m1 -B3 -A1 '^dpkg: error' /tmp/stardust-apt.$$.log >&2 || tail -5 /tmp/stardust-apt.$$.log >&2
      problem "apt-get could not install $packages" "see /tmp/stardust-apt.$$.log"
    }
    if [ ${#proxies[@]} -gt 0 ]; then
      { systemctl --quiet unmask "${proxies[@]}" && systemctl --quiet disable "${proxies[@]}"; } >&2 || true
    fi
    [ -n "$preflight_failed" ] || rm -f /tmp/stardust-apt.$$.log
  fi
  # A node starts without them, and reports a missing program when a request needs it.
  [ -z "$preflight_failed" ] || [ "$1" = node ] || exit "$EXIT_REFUSED"
}

# Memory and disk space are not checked: a small host can still be a useful node.
# Runs in a subshell, because its problems must not fail the checks of a build that follows.
preflight_node() (
  preflight_kvm
  preflight_tools node
)

preflight() { # purpose
  preflight_machine "$1"
  if [ "$(id -u)" -eq 0 ] && [ -n "$preflight_failed" ]; then
    preflight_fix "$1"
  fi
  [ -z "$preflight_failed" ] || exit "$EXIT_REFUSED"
  preflight_tools "$1"
}

preflight_machine() { # purpose
  preflight_kvm
  preflight_memory
  preflight_disk "$root" "${STARDUST_NEED_DISK_MIB:-5000}"
  preflight_shm
  preflight_tmp
}

# As root, fixes what a command can fix, then checks once more.
preflight_fix() { # purpose
  echo "stardust: running as root, trying to fix it" >&2
  if [ ! -d /dev/shm ]; then mkdir -p /dev/shm && mount -t tmpfs -o mode=1777 tmpfs /dev/shm || true; fi
  preflight_failed=
  preflight_machine "$1"
}

load_kvm() {
  [ -e "${STARDUST_KVM_DEVICE:-/dev/kvm}" ] || modprobe kvm_amd 2>/dev/null || modprobe kvm_intel 2>/dev/null || true
}
