package dev.stardust.chunk.volume;

import java.io.IOException;

/** Copies a disk that is in use into one new layer on a larger manifest, in the files of a {@link DiskRebase}. */
final class DiskMirror {
    private static final int MAX_ROUNDS = 8;

    /** Writes wait while the last blocks are copied. This many take a few milliseconds. */
    private static final int FEW_BLOCKS = 1024;

    private final MachineDisk disk;
    private final DeltaVolume copy;

    private final ExtentMap ground;
    private final ExtentMap target;
    private DirtyBlocks pending;

    DiskMirror(MachineDisk disk, DeltaVolume copy, ExtentMap ground, ExtentMap target) {
        this.disk = disk;
        this.copy = copy;
        pending = new DirtyBlocks(DeltaFormat.blocks(disk.sizeBytes()));
        this.ground = ground;
        this.target = target;
    }

    private void addDifferent(ExtentMap one, ExtentMap other) {
        one.forEachNotIn(other, i -> changed(one.offset(i), one.length(i)));
    }

    /** Notes a range that has to be copied. */
    synchronized void changed(long offset, long length) {
        pending.addRange(offset / DeltaVolume.BLOCK_BYTES, DeltaFormat.blocks(offset + length));
    }

    private synchronized DirtyBlocks drain() {
        DirtyBlocks drained = pending;
        pending = new DirtyBlocks(drained.size());
        return drained;
    }

    /** Copies until few blocks remain. */
    void preCopy() throws IOException {
        addDifferent(ground, target);
        addDifferent(target, ground);
        DirtyBlocks unsealed = disk.unsealedBlocks();
        synchronized (this) {
            pending.addAll(unsealed);
        }
        long copied = Long.MAX_VALUE;
        for (int round = 0; round < MAX_ROUNDS && copied > FEW_BLOCKS; round++) {
            copied = copyPending();
        }
    }

    /** Durably copies the pending blocks, and returns their number. */
    long copyPending() throws IOException {
        DirtyBlocks blocks = drain();
        disk.transfer().copy(blocks, copy);
        copy.flush();
        return blocks.count();
    }
}
