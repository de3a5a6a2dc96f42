package dev.stardust.migration.worker;

import dev.stardust.chunk.volume.DirtyBlocks;
import dev.stardust.chunk.volume.DiskChunks;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.migration.disk.BlockSender;
import dev.stardust.migration.disk.TargetBlocks;
import dev.stardust.migration.page.PageEncoder;
import dev.stardust.vm.worker.disk.VolumeBlockBackend;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Tracks the disk blocks that a migration must send: first those that the target does not have, then those written
 * since the previous round.
 */
final class SourceDisks implements AutoCloseable {
    private final List<Disk> disks = new ArrayList<>();

    /** Each bit of {@code pending} is one 4 KiB block. */
    private record Disk(int number, MachineDisk volume, DirtyBlocks pending, boolean sendsHoles) {}

    /**
     * Starts tracking writes.
     *
     * @param onTarget the chunks that the target's disks start from, by number; any other disk starts as its original
     */
    SourceDisks(List<BlockBackend> backends, Map<Integer, DiskChunks> onTarget) {
        for (int i = 0; i < backends.size(); i++) {
            MachineDisk volume = writable(backends.get(i));
            if (volume != null) {
                volume.startTracking();
                disks.add(
                        new Disk(i, volume, volume.transfer().blocksBeyond(onTarget.get(i)), onTarget.containsKey(i)));
            }
        }
    }

    /** Returns the volume of a writable disk, unless the target has a standby copy of it; otherwise null. */
    static MachineDisk writable(BlockBackend backend) {
        return backend instanceof VolumeBlockBackend b
                        && !b.isMirrored()
                        && b.volume() instanceof MachineDisk disk
                        && disk.isWritable()
                ? disk
                : null;
    }

    /** Returns the chunks of the writable disks, by number. */
    static Map<Integer, OfferedDisk> chunksOf(List<BlockBackend> backends) {
        Map<Integer, OfferedDisk> offered = new TreeMap<>();
        for (int i = 0; i < backends.size(); i++) {
            MachineDisk volume = writable(backends.get(i));
            if (volume != null) {
                DiskChunks chunks = volume.transfer().chunks();
                offered.put(i, new OfferedDisk(chunks.ground(), chunks.overlay(), true));
            }
        }
        return offered;
    }

    /** Adds the blocks written since the last call, and returns the total number of pending blocks. */
    long collect() {
        long blocks = 0;
        for (Disk disk : disks) {
            disk.volume.drainDirty(disk.pending::add);
            blocks += disk.pending.count();
        }
        return blocks;
    }

    /** Counts the pending blocks whose bytes must be sent. A guest can create GiB of holes, which cost almost nothing. */
    long countData() throws IOException {
        long blocks = 0;
        for (Disk disk : disks) {
            blocks += disk.sendsHoles ? disk.volume.transfer().countData(disk.pending) : disk.pending.count();
        }
        return blocks;
    }

    /** Sends the pending blocks. A block that is written in the meantime becomes dirty again. */
    void send(PageEncoder encoder) throws IOException {
        send(encoder, List.of(), TargetBlocks.EMPTY);
    }

    /** Like {@link #send(PageEncoder)}, but first compares the disks for which the target sends hashes. */
    void send(PageEncoder encoder, List<Integer> hashed, TargetBlocks target) throws IOException {
        for (Disk disk : disks) {
            boolean compares = hashed.contains(disk.number);
            if (compares || !disk.pending.isEmpty()) {
                new BlockSender(disk.volume.transfer(), disk.number, encoder, disk.sendsHoles)
                        .send(disk.pending, compares ? target : TargetBlocks.EMPTY);
            }
            disk.pending.clear();
        }
    }

    @Override
    public void close() {
        disks.forEach(disk -> disk.volume.stopTracking());
    }
}
