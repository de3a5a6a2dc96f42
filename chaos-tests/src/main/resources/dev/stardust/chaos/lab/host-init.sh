#!/bin/busybox sh
# shellcheck shell=dash
# Process 1 of a lab machine that stands in for a host with hardware KVM. It runs the scripts that LabHost sends.
set -e
/bin/busybox --install -s /bin
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
load-modules
ip link set lo up
ip link set eth0 up
ip address add 10.0.2.15/24 dev eth0
ip route add default via 10.0.2.2

# The root is the host's file system, read-only, below an overlay in memory.
mkdir -p /host /written /shared /root
mount -t 9p -o trans=virtio,version=9p2000.L,ro,cache=loose,msize=512000 host /host
mount -t 9p -o trans=virtio,version=9p2000.L,msize=512000 shared /shared
mount -t tmpfs written /written
mkdir /written/files /written/work
mount -t overlay -o lowerdir=/host,upperdir=/written/files,workdir=/written/work root /root
control=/dev/$(basename "$(dirname "$(grep -lx control /sys/class/virtio-ports/*/name)")")
shared=$(cat /shared/path)
modules=$(cat /shared/modules)
mkdir -p /dev/shm /dev/pts
ln -s /proc/self/fd/0 /dev/stdin
mount -t tmpfs shm /dev/shm
mount -t devpts pts /dev/pts
mount -t tmpfs run /root/run
mkdir -p /root/lab "/root$shared"
mount -t ext4 /dev/vda /root/lab
mount --move /shared "/root$shared"
cp /bin/busybox /root/lab/busybox
for directory in proc sys dev; do
	mount --move "/$directory" "/root/$directory"
done

cat >/root/lab/serve <<'SCRIPT'
# The kernel loads further modules on demand, as on any host.
mkdir -p /lib/modules
mount -t tmpfs modules /lib/modules
ln -s "$3" /lib/modules/
exec 3<>"$1"
echo up >&3
while /lab/busybox sleep 1; do echo heartbeat >&3; done &
while read -r job <&3; do
	sh "$2/$job.sh" </dev/null >"$2/$job.out" 2>&1 3>&-
	echo "$job $?" >&3
done
/lab/busybox poweroff -f
SCRIPT
export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/lab LC_ALL=C.UTF-8
# Not chroot: the kernel refuses user namespaces and pivot_root there.
exec /bin/switch_root /root /bin/sh /lab/serve "$control" "$shared" "$modules"
