package dev.stardust.migration.worker;

import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.migration.page.PageEncoder;
import dev.stardust.vm.disk.VolumeBlockBackend;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/**
 * Tracks the disk blocks that a migration must send: first all blocks that the VM ever wrote, then those written since
 * the previous round.
 */
final class SourceDisks implements AutoCloseable {
    private final List<Disk> disks = new ArrayList<>();
    private final MappedMemory block = MappedMemory.anonymous(DeltaVolume.BLOCK_BYTES);

    /** Each bit of {@code pending} is one 4 KiB block. */
    private record Disk(int number, MachineDisk volume, DirtyBitmap pending) {}

    /** Starts tracking writes. All blocks written earlier are pending. */
    SourceDisks(List<BlockBackend> backends) {
        for (int i = 0; i < backends.size(); i++) {
            MachineDisk volume = writable(backends.get(i));
            if (volume != null) {
                DirtyBitmap pending = DirtyBitmap.forBytes(volume.sizeBytes());
                disks.add(new Disk(i, volume, pending));
                volume.startTracking();
                volume.forEachWritten(pending::set);
            }
        }
    }

    /** Returns the volume of a writable disk; otherwise null. */
    static MachineDisk writable(BlockBackend backend) {
        return backend instanceof VolumeBlockBackend b && b.volume() instanceof MachineDisk disk && disk.isWritable()
                ? disk
                : null;
    }

    /** Adds the blocks written since the last call, and returns the total number of pending blocks. */
    long collect() {
        long blocks = 0;
        for (Disk disk : disks) {
            disk.volume.drainDirty(disk.pending::set);
            blocks += disk.pending.cardinality();
        }
        return blocks;
    }

    /** Sends the pending blocks. A block that is written in the meantime becomes dirty again. */
    void send(PageEncoder encoder) throws IOException {
        for (Disk disk : disks) {
            for (long b = disk.pending.nextSet(0); b >= 0; b = disk.pending.nextSet(b + 1)) {
                disk.volume.awaitBlock(b, block.address());
                encoder.block(disk.number, b, block.address());
            }
            disk.pending.clear();
        }
    }

    @Override
    public void close() {
        for (Disk disk : disks) {
            disk.volume.stopTracking();
        }
        block.close();
    }
}
