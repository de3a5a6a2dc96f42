package dev.stardust.hypervisor.machine;

import static dev.stardust.hypervisor.memory.PluggedBlocks.BLOCK_BYTES;

import dev.stardust.hypervisor.memory.PluggedBlocks;
import dev.stardust.hypervisor.virtio.mem.MemoryMapper;
import java.util.Arrays;
import java.util.BitSet;

/** Maps the plugged blocks of a machine's virtio-mem regions into the guest, and saves which blocks they are. */
final class HotplugMemory implements MemoryMapper {
    private final PluggedBlocks plugged;
    private final MemorySlots slots;
    private final VcpuThreads vcpus;
    private final long start;
    private final int blocks;

    HotplugMemory(PluggedBlocks plugged, MemorySlots slots, VcpuThreads vcpus) {
        this.plugged = plugged;
        this.slots = slots;
        this.vcpus = vcpus;
        start = plugged.region().guestAddress();
        blocks = (int) (plugged.region().sizeBytes() / BLOCK_BYTES);
    }

    @Override
    public boolean map(long guestAddress, long bytes) {
        return slots.map(plugged.region().slice(guestAddress, guestAddress + bytes));
    }

    @Override
    public boolean unmap(long guestAddress, long bytes) {
        return vcpus.outsideGuest(() -> slots.unmap(guestAddress, guestAddress + bytes));
    }

    void save(StateWriter out) {
        BitSet bits = new BitSet();
        for (int block = 0; block < blocks; block++) {
            bits.set(block, plugged.bytesIn(start + block * BLOCK_BYTES, BLOCK_BYTES) > 0);
        }
        out.add(StateSection.PLUGGED_MEMORY, 0, Arrays.copyOf(bits.toByteArray(), blocks / Byte.SIZE));
    }

    void restore(StateReader in) {
        byte[] saved = in.bytes(StateSection.PLUGGED_MEMORY, 0);
        MachineException.require(
                saved.length == blocks / Byte.SIZE,
                "the saved machine state is damaged: its bitmap of plugged memory has the wrong size");
        BitSet bits = BitSet.valueOf(saved);
        for (int first = bits.nextSetBit(0); first >= 0; ) {
            int end = bits.nextClearBit(first);
            long address = start + first * BLOCK_BYTES;
            long bytes = (end - first) * BLOCK_BYTES;
            MachineException.require(
                    map(address, bytes),
                    "the saved machine state is damaged: it has too many ranges of plugged memory");
            plugged.set(address, bytes, true);
            first = bits.nextSetBit(end);
        }
    }
}
