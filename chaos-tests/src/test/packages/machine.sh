#!/usr/bin/env bash
# Installs the .deb in a copy of the Debian tree, and boots that copy in QEMU with its own kernel. A container would get only the
# cgroup v2 controllers that the host does not use for v1. Usage: machine.sh TREE NAME
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "$0")/system.sh"
: "${checkout:?}" "${work:?}" "${input:?}" "${log:?}"

cp "$checkout"/target/packages/*.deb "$input/stardust.deb"
unshare --mount --pid --fork --root="$work/root" --mount-proc dpkg --install /input/stardust.deb
rm -r "$input/stardust.deb" "$work/root/etc/skel/.cache"
# The optimizing compiler would take most of the emulated CPU.
echo JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1 >>"$work/root/etc/stardust/stardust.env"
run_after_boot "env JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1 /input/everyday.sh" /dev/ttyS0 poweroff-immediate
/usr/sbin/mkfs.ext4 -q -d "$work/root" "$work/disk" 16G
# Emulated, because not every /dev/kvm can run Linux. The cloud kernel needs no initrd for an NVMe disk.
# The clock counts instructions, so that Stardust's timeouts hold on a slow host.
qemu-system-x86_64 -M q35 -accel tcg,tb-size=512 -icount shift=0,sleep=on -cpu Nehalem -m 2048 \
  -nodefaults -display none -no-reboot -serial stdio \
  -drive "file=$work/disk,format=raw,if=none,id=root,cache=unsafe" -device nvme,drive=root,serial=root \
  -kernel "$work"/root/boot/vmlinuz-* -append "root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet panic=-1 mitigations=off
    tsc=reliable no_timer_check systemd.unit=walk.service systemd.show_status=no systemd.getty_auto=no" </dev/null
grep -q '^walk finished' "$log"
