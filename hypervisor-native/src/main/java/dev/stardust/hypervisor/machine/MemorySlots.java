package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.kvm.KvmVm;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.hypervisor.memory.MemoryRegion;
import java.nio.ByteBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * Registers a memory block with KVM, one slot per region, and tracks dirty pages. It merges the guest's writes, which
 * the kernel logs, with the writes of emulated devices, which the kernel does not see.
 */
final class MemorySlots {
    /** The slot of the BIOS ROM. The RAM slots follow it. */
    static final int ROM = 0;

    private final KvmVm vm;
    private final MemoryBlock memory;
    private final int previousSlot;
    private UnsafeBuffer kernelBitmap;

    /** Registers the RAM regions with the VM. */
    MemorySlots(KvmVm vm, GuestMemory memory) {
        this(vm, memory.blocks().get(0), ROM);
    }

    private MemorySlots(KvmVm vm, MemoryBlock memory, int previousSlot) {
        this.previousSlot = previousSlot;
        this.vm = vm;
        this.memory = memory;
        set(false);
    }

    /** Registers another block in the slots after these. KVM refuses a block that overlaps another. */
    MemorySlots followedBy(MemoryBlock block) {
        return new MemorySlots(vm, block, previousSlot + memory.regions().size());
    }

    private void set(boolean logDirty) {
        int slot = previousSlot;
        for (MemoryRegion region : memory.regions()) {
            vm.setMemory(++slot, region, logDirty);
        }
    }

    void startLog() {
        if (kernelBitmap == null) {
            UnsafeBuffer bitmap = new UnsafeBuffer(
                    ByteBuffer.allocateDirect(memory.deviceDirty().sizeBytes()));
            memory.deviceDirty().clear();
            set(true);
            kernelBitmap = bitmap;
        }
    }

    boolean isLogging() {
        return kernelBitmap != null;
    }

    void stopLog() {
        if (kernelBitmap != null) {
            set(false);
            kernelBitmap = null;
        }
    }

    /** Moves the pages logged as dirty into {@code into}, which covers the block. */
    void collectDirty(DirtyBitmap into) {
        if (kernelBitmap == null) {
            throw new MachineException("dirty page tracking has not been started");
        }
        int slot = previousSlot;
        for (MemoryRegion region : memory.regions()) {
            long firstPage = (region.address() - memory.address()) >>> DirtyBitmap.PAGE_SHIFT;
            vm.getDirtyLog(++slot, kernelBitmap, (int) (firstPage / Byte.SIZE));
        }
        into.orFrom(kernelBitmap.addressOffset());
        memory.deviceDirty().drainInto(into);
    }
}
