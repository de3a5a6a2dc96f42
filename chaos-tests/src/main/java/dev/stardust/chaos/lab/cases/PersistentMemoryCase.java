package dev.stardust.chaos.lab.cases;

import dev.stardust.chaos.lab.LabContext;
import dev.stardust.chaos.lab.LabGuest;
import dev.stardust.chaos.lab.LinuxCase;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.machine.KvmMachine;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.vm.memory.persistent.PersistentDevice;
import dev.stardust.vm.spec.PersistentMemory;

/** Linux finds the persistent device, and its writes reach the memory block and the block's dirty log. */
final class PersistentMemoryCase implements LinuxCase {
    private static final int WRITTEN_PAGE = 5;

    @Override
    public String name() {
        return "persistent-memory";
    }

    @Override
    public String guestCommands() {
        return """
                load nd_pmem
                load nd_e820
                cat /sys/bus/nd/devices/ndbus0/wait_probe
                [ -b /dev/pmem0 ] || { dmesg; cat /proc/iomem; }
                dd if=/dev/pmem0 of=/dev/pmem0 bs=4096 count=1 seek=%d conv=fsync
                """
                .formatted(WRITTEN_PAGE);
    }

    @Override
    public void run(LabContext lab) {
        PersistentDevice device =
                PersistentDevice.of(LinuxGuest.MEMORY_MIB, new PersistentMemory(8, 32, 0, false, 1, false, null));
        LabGuest guest = lab.start(LinuxGuest.empty(lab, "linux")
                .withBoot(new BootSpec(
                        lab.files().vmlinux(),
                        lab.files().initramfs(),
                        lab.commandLine().replace(" pci=off", "") + " " + device.kernelArguments(),
                        BootSpec.Protocol.AUTO)));
        KvmMachine machine = guest.machine();
        MemoryBlock block = MemoryBlock.create(MemoryBlock.Kind.PERSISTENT, device.guestAddress(), device.sizeBytes());
        DirtyBitmap dirty = DirtyBitmap.forBytes(device.sizeBytes());
        machine.addPciBus();
        machine.addMemory(block);
        machine.memory().putU64(device.guestAddress(), 42);
        machine.collectDirty(block, dirty);
        guest.awaitEnd();
        LabContext.check(
                machine.memory().getU64(device.guestAddress() + (long) WRITTEN_PAGE * DirtyBitmap.PAGE_SIZE) == 42,
                "the guest did not copy the page");
        LabContext.check(machine.collectDirty(block, dirty) && dirty.get(WRITTEN_PAGE), "the dirty log lacks the page");
    }
}
