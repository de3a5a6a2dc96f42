package dev.stardust.chaos.lab.cases;

import static dev.stardust.chaos.lab.LabContext.check;

import dev.stardust.chaos.lab.LabContext;
import dev.stardust.chaos.lab.LabGuest;
import dev.stardust.chaos.lab.LinuxCase;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.machine.DevicePart;
import dev.stardust.hypervisor.machine.Hotplug;
import dev.stardust.hypervisor.machine.KvmMachine;
import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.hypervisor.machine.MachineSpec;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.virtio.balloon.BalloonDevice;
import dev.stardust.hypervisor.virtio.balloon.BalloonSettings;
import dev.stardust.hypervisor.virtio.net.NetDevice;
import dev.stardust.hypervisor.virtio.net.NetSettings;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/**
 * Adds a vCPU, memory and devices to a Linux guest with two sockets, copies the running guest to another machine with
 * the dirty log, and removes them there. The guest's script does the work of the guest agent.
 */
final class HotplugCase implements LinuxCase {
    private static final long MIB = 1 << 20;
    private static final int HEADROOM_MIB = 1024;
    private static final int ADDED_MIB = 160;
    private static final int BALLOON_MIB = 16;
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final MachineSpec.Disk BOOT_DISK = new MachineSpec.Disk("boot", false);
    private static final MachineSpec.Disk ADDED_DISK = new MachineSpec.Disk("added", false);

    /** The first vCPU of the second socket. Its APIC id is 4. */
    private static final int CPU = 3;

    /** Shares its interrupt with slot 0. */
    private static final int DISK_SLOT = 16;

    private static final int NET_SLOT = MachineLayout.SLOTS - 1;

    @Override
    public String name() {
        return "hotplug";
    }

    @Override
    public String guestCommands() {
        return """
                await() {
                    n=0
                    until eval "$1" 2> /dev/null; do
                        [ $((n += 1)) -lt 240 ] || { echo "timed out: $1"; dmesg | tail -60; poweroff -f; }
                        sleep 0.25
                    done
                }
                release() {
                    basename "$(dirname "$(readlink -f "$1")")" > /sys/bus/platform/drivers/virtio-mmio/unbind
                }
                rescan() {
                    for d in /sys/bus/platform/devices/LNRO0005:*; do
                        [ -e $d/driver ] || echo ${d##*/} > /sys/bus/platform/drivers_probe
                    done
                }
                try_cpu() {
                    await "echo 1 > $cpu/online"
                    taskset 2 echo "$1: socket $(cat $cpu/topology/physical_package_id) $(basename $cpu/node*)"
                }
                cpu=/sys/devices/system/cpu/cpu1
                for m in mmio blk net mem balloon; do load virtio_$m; done
                echo online_movable > /sys/devices/system/memory/auto_online_blocks
                echo "booted with $(cat /sys/block/vda/serial)"

                await '[ -b /dev/vdb ] && [ -e /sys/class/net/eth0 ]'
                await 'grep -q "MemTotal: *163840 kB" /sys/devices/system/node/node1/meminfo'
                mkdir /far
                mount -t tmpfs -o mpol=bind:1 far /far
                head -c 1048576 /dev/urandom > /far/data
                dd if=/dev/zero of=/far/fill bs=1M count=40 2> /dev/null
                dd if=/far/data of=/dev/vdb bs=64k conv=fsync 2> /dev/null
                try_cpu added

                await '[ $(cat /sys/block/vdb/size) = 4096 ]'
                taskset 2 echo "the disk grew"
                echo 0 > $cpu/online
                echo "offline once"
                await "[ ! -e $cpu ]"
                echo "ejected once"
                try_cpu again
                echo 0 > $cpu/online
                rm /far/fill
                echo "offline twice"
                await '! grep -q "MemTotal: *[1-9]" /sys/devices/system/node/node1/meminfo'
                head -c 1048576 /dev/vdb | cmp - /far/data && echo "data is intact"
                for d in /sys/block/vd?/device /sys/class/net/eth0/device /sys/bus/virtio/drivers/*balloon/virtio*; do
                    release $d
                done
                echo "released all"
                await '[ $(ls -d /sys/bus/platform/devices/LNRO0005:* | wc -l) = 6 ]'
                rescan
                echo "reused by $(cat /sys/block/vd?/serial)"
                """
                + DirectoryCheck.COMMANDS
                + """
                release /sys/bus/virtio/drivers/virtiofs/virtio*
                echo "errors: $(dmesg | grep -E 'ACPI.*(Error|Warning)|WARNING: CPU|Firmware Bug.*APIC' | head -1)."
                sleep 600
                """;
    }

    @Override
    public void run(LabContext lab) throws IOException {
        MemoryDisk bootDisk = new MemoryDisk((int) MIB);
        MemoryDisk addedDisk = new MemoryDisk((int) MIB);
        LabGuest first = lab.start(
                LinuxGuest.empty(lab, "before")
                        .withBoot(new BootSpec(
                                lab.files().vmlinux(),
                                lab.files().initramfs(),
                                lab.commandLine(),
                                BootSpec.Protocol.PVH))
                        .withDisks(List.of(BOOT_DISK))
                        .withLayout(
                                new MachineLayout(2 * CPU, List.of(0), HEADROOM_MIB, List.of(0, 0), Map.of("boot", 0))),
                bootDisk);
        MachineLayout grown = new MachineLayout(
                2 * CPU,
                List.of(0, CPU),
                HEADROOM_MIB,
                List.of(0, ADDED_MIB),
                Map.of("boot", 0, MachineLayout.memoryDevice(1), 1, "balloon", 2, "added", DISK_SLOT, "net", NET_SLOT));
        LabGuest second = lab.build(
                LinuxGuest.empty(lab, "after")
                        .withDisks(List.of(ADDED_DISK, BOOT_DISK))
                        .withLayout(grown),
                List.of(net(), balloon()),
                addedDisk,
                bootDisk);
        first.awaitLine("booted with boot");
        KvmMachine from = first.machine();
        from.startDirtyLog();
        GuestRam.copy(from.memory(), second.machine().memory());
        grow(first, addedDisk);

        LabGuest.await(from.pause());
        DirtyBitmap dirty = DirtyBitmap.forBytes(from.memory().sizeBytes());
        from.collectDirty(dirty);
        GuestRam.copy(from.memory(), second.machine().memory(), dirty);
        second.machine().restoreState(LabGuest.await(from.saveState()));
        LabGuest.await(from.destroy());
        addedDisk.grow();
        second.resume();
        second.machine().hotplug().diskGrew("added");
        second.awaitLine("the disk grew");
        shrink(second);
        addAgain(lab, second);
        check(second.awaitLine("errors: ").equals("errors: ."), "the guest kernel logged an error");
    }

    private static void grow(LabGuest guest, MemoryDisk disk) {
        Hotplug<DevicePart> hotplug = guest.machine().hotplug();
        hotplug.addCpu(CPU);
        hotplug.addMemoryDevice(1, 1);
        hotplug.requestMemory(1, ADDED_MIB);
        hotplug.addDisk(DISK_SLOT, ADDED_DISK, disk);
        hotplug.addDevice(NET_SLOT, net());
        check(guest.awaitLine("added: ").equals("added: socket 1 node1"), "the vCPU is in the wrong socket or node");
        hotplug.addDevice(2, balloon());
        guest.awaitThat("an inflated balloon", () -> hotplug.balloonMib() == BALLOON_MIB);
        check(!hotplug.remove("added", Duration.ZERO), "a disk was removed while its driver used it");
    }

    private static void shrink(LabGuest guest) {
        Hotplug<DevicePart> hotplug = guest.machine().hotplug();
        guest.awaitLine("offline once");
        check(hotplug.removeCpu(CPU, TIMEOUT), "the guest did not eject the vCPU");
        guest.awaitLine("ejected once");
        hotplug.addCpu(CPU);
        guest.awaitLine("again: socket 1");
        guest.awaitLine("offline twice");
        check(hotplug.removeCpu(CPU, TIMEOUT), "the guest did not eject the vCPU again");

        check(hotplug.pluggedMib(1) == ADDED_MIB && usesAddedMemory(guest), "the guest does not use the added memory");
        hotplug.requestMemory(1, 0);
        guest.awaitThat("unplugged memory", () -> hotplug.pluggedMib(1) == 0);
        check(!usesAddedMemory(guest), "unplugged memory did not return to the host");
        guest.awaitLine("data is intact");
        guest.awaitLine("released all");
        for (String device : List.of("boot", "added", "net", "balloon")) {
            check(hotplug.remove(device, TIMEOUT), "the guest did not release " + device);
        }
    }

    private static void addAgain(LabContext lab, LabGuest guest) throws IOException {
        Hotplug<DevicePart> hotplug = guest.machine().hotplug();
        hotplug.requestMemory(1, ADDED_MIB);
        hotplug.addDisk(NET_SLOT, new MachineSpec.Disk("other", true), new MemoryDisk((int) MIB));
        try (DirectoryCheck directory = new DirectoryCheck(lab)) {
            hotplug.addDevice(3, directory.part());
            guest.awaitLine("reused by other");
            directory.check(guest);
            check(hotplug.remove("folder", TIMEOUT), "the guest did not release the host directory");
        }
        guest.awaitThat("memory that is plugged again", () -> hotplug.pluggedMib(1) == ADDED_MIB);
    }

    private static boolean usesAddedMemory(LabGuest guest) {
        DirtyBitmap held = DirtyBitmap.forBytes(guest.machine().memory().sizeBytes());
        guest.machine().memory().addTouched(held);
        return held.nextSet(LinuxGuest.MEMORY_MIB * MIB / DirtyBitmap.PAGE_SIZE) >= 0;
    }

    private static DevicePart net() {
        return new DevicePart(
                "net", new NetDevice(new SilentNetwork(), new NetSettings(new byte[] {2, 0, 0, 0, 0, 1}, 1500)));
    }

    private static DevicePart balloon() {
        return new DevicePart(
                "balloon",
                new BalloonDevice(
                        LinuxGuest.MEMORY_MIB * MIB, new BalloonSettings(BALLOON_MIB * MIB, false, false, 0)));
    }
}
