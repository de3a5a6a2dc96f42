#!/bin/busybox sh
# Init script of a lab machine that sees the host's files. It runs one JVM, with its I/O on a virtio port, and powers off.
/bin/busybox --install -s /bin
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
load-modules
ip link set lo up

# The host's files are read-only. Writes go to an overlay in memory and are discarded.
mkdir -p /host /written /root
mount -t 9p -o trans=virtio,version=9p2000.L,ro,cache=loose,msize=512000 host /host
mount -t tmpfs -o size=50% written /written
mkdir /written/files /written/work
mount -t overlay -o lowerdir=/host,upperdir=/written/files,workdir=/written/work root /root
for folder in proc sys dev; do
	mount --rbind "/$folder" "/root/$folder"
done
mkdir -p /root/dev/shm /root/dev/pts
mount -t tmpfs shm /root/dev/shm
mount -t devpts pts /root/dev/pts
mount -t tmpfs run /root/run
mkdir /root/run/lab
mount -t 9p -o trans=virtio,version=9p2000.L,msize=512000 job /root/run/lab
echo "lab: up after $(cut -d' ' -f1 /proc/uptime) s"

# Relay through pipes, because a JVM cannot query how many bytes a virtio port has available.
port=/dev/$(basename "$(dirname "$(grep -lx java /sys/class/virtio-ports/*/name)")")
exec 3<>"$port"
mkfifo /input
{
	cat <&3 >/input
	sleep 30 # The JVM's caller has exited, or has asked it to exit.
	poweroff -f
} &
{
	chroot /root bash /run/lab/command </input 2>/root/run/lab/errors 3>&-
	echo $? >/root/run/lab/code
} | cat >&3
echo "lab: the JVM exited with code $(cat /root/run/lab/code) after $(cut -d' ' -f1 /proc/uptime) s"
poweroff -f
