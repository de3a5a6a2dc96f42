package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.kvm.KvmVm;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.hypervisor.memory.MemoryRegion;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.Collection;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * Registers a memory block with KVM and tracks dirty pages. It merges the guest's writes, which the kernel logs, with
 * the writes of emulated devices, which the kernel does not see.
 *
 * <p>Each region has one slot. The virtio-mem regions have slots only for their plugged ranges, so the rest costs no
 * kernel memory and the guest cannot fill it.
 */
final class MemorySlots {
    /** The slot of the BIOS ROM. The RAM slots follow it. */
    static final int ROM = 0;

    /** The slot of the window with the chunks that the guest has mapped from its disks. */
    static final int CHUNK_WINDOW = 63;

    /** A device's window has this slot plus the device's index. */
    static final int FIRST_WINDOW = 64;

    /** The slots of plugged ranges lie between these two. KVM has 32,764 slots. */
    private static final int FIRST_PLUGGED = 256;

    private static final int END_PLUGGED = 32_000;

    private record Slot(int id, MemoryRegion region) {}

    private final KvmVm vm;
    private final MemoryBlock memory;
    private final int previousSlot;
    private final NavigableMap<Long, Slot> byAddress = new TreeMap<>();
    private final BitSet usedIds = new BitSet();

    /** Null unless dirty pages are tracked. All zeros between calls. */
    private UnsafeBuffer kernelBitmap;

    /** Registers the RAM regions with the VM. */
    MemorySlots(KvmVm vm, GuestMemory memory) {
        this(vm, memory.blocks().get(0), ROM);
    }

    private MemorySlots(KvmVm vm, MemoryBlock memory, int previousSlot) {
        this.previousSlot = previousSlot;
        this.vm = vm;
        this.memory = memory;
        int id = previousSlot;
        for (MemoryRegion region : memory.regions()) {
            if (region.kind() != MemoryRegion.Kind.HOTPLUG) {
                add(++id, region);
            }
        }
    }

    /** Registers another block in the slots after these. KVM refuses a block that overlaps another. */
    MemorySlots followedBy(MemoryBlock block) {
        return new MemorySlots(vm, block, previousSlot + memory.regions().size());
    }

    private void add(int id, MemoryRegion region) {
        vm.setMemory(id, region, isLogging());
        byAddress.put(region.guestAddress(), new Slot(id, region));
        usedIds.set(id);
    }

    private boolean isFull() {
        return usedIds.nextClearBit(FIRST_PLUGGED) >= END_PLUGGED;
    }

    /** Maps a part of the virtio-mem regions. Returns false if no slot is free. */
    synchronized boolean map(MemoryRegion range) {
        if (isFull()) {
            return false;
        }
        add(usedIds.nextClearBit(FIRST_PLUGGED), range);
        return true;
    }

    /**
     * Unmaps a part of the virtio-mem regions. No vCPU may be in the guest: KVM cannot shrink a slot, so the rest of
     * the slot is briefly unmapped too.
     *
     * @return false if a slot must be split and none is free
     */
    synchronized boolean unmap(long from, long to) {
        for (Slot slot :
                List.copyOf(byAddress.subMap(byAddress.floorKey(from), to).values())) {
            MemoryRegion region = slot.region();
            if (region.end() <= from) {
                continue;
            }
            boolean keepsHead = region.guestAddress() < from;
            boolean keepsTail = region.end() > to;
            if (keepsHead && keepsTail && isFull()) {
                return false;
            }
            delete(slot);
            if (keepsHead) {
                map(region.slice(region.guestAddress(), from));
            }
            if (keepsTail) {
                map(region.slice(to, region.end()));
            }
        }
        return true;
    }

    private void delete(Slot slot) {
        if (isLogging()) {
            drainLogs(List.of(slot), memory.deviceDirty()); // The kernel deletes the log with the slot.
        }
        long start = slot.region().guestAddress();
        vm.setMemory(slot.id(), slot.region().slice(start, start), false);
        byAddress.remove(start);
        usedIds.clear(slot.id());
    }

    private void set(boolean logDirty) {
        byAddress.values().forEach(slot -> vm.setMemory(slot.id(), slot.region(), logDirty));
    }

    synchronized void startLog() {
        if (kernelBitmap == null) {
            UnsafeBuffer bitmap = new UnsafeBuffer(
                    ByteBuffer.allocateDirect(memory.deviceDirty().sizeBytes()));
            memory.deviceDirty().clear();
            set(true);
            kernelBitmap = bitmap;
        }
    }

    synchronized boolean isLogging() {
        return kernelBitmap != null;
    }

    synchronized void stopLog() {
        if (kernelBitmap != null) {
            set(false);
            kernelBitmap = null;
        }
    }

    /** Moves the pages logged as dirty into {@code into}, which covers the block. */
    synchronized void collectDirty(DirtyBitmap into) {
        if (kernelBitmap == null) {
            throw new MachineException("dirty page tracking has not been started");
        }
        drainLogs(byAddress.values(), into);
        memory.deviceDirty().drainInto(into);
    }

    private void drainLogs(Collection<Slot> slots, DirtyBitmap into) {
        for (Slot slot : slots) {
            long firstPage = (slot.region().address() - memory.address()) >>> DirtyBitmap.PAGE_SHIFT;
            vm.getDirtyLog(slot.id(), kernelBitmap, (int) (firstPage / Byte.SIZE));
        }
        into.orFrom(kernelBitmap.addressOffset());
        kernelBitmap.setMemory(0, kernelBitmap.capacity(), (byte) 0);
    }
}
