package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.NativeBuffer;
import java.io.IOException;

/** Copies a disk that is in use into one new layer on a larger manifest, in the files of a {@link DiskRebase}. */
final class DiskMirror {
    private static final int MAX_ROUNDS = 8;

    /** Writes wait while the last blocks are copied. This many take a few milliseconds. */
    private static final int FEW_BLOCKS = 1024;

    private final MachineDisk disk;
    private final DeltaVolume copy;
    private final NativeBuffer block = new NativeBuffer(DeltaVolume.BLOCK_BYTES);
    private DirtyBlocks pending;

    DiskMirror(MachineDisk disk, DeltaVolume copy, ExtentMap ground, ExtentMap target) {
        this.disk = disk;
        this.copy = copy;
        pending = new DirtyBlocks(DeltaFormat.blocks(disk.sizeBytes()));
        addDifferent(ground, target);
        addDifferent(target, ground);
    }

    private void addDifferent(ExtentMap one, ExtentMap other) {
        for (int i = 0; i < one.count(); i++) {
            int k = other.firstEndingAfter(one.offset(i));
            if (k == other.count()
                    || other.offset(k) != one.offset(i)
                    || !other.id(k).equals(one.id(i))) {
                changed(one.offset(i), one.length(i));
            }
        }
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
        disk.forEachWritten(number -> changed(number * DeltaVolume.BLOCK_BYTES, 1));
        long copied = Long.MAX_VALUE;
        for (int round = 0; round < MAX_ROUNDS && copied > FEW_BLOCKS; round++) {
            copied = copyPending();
        }
    }

    /** Durably copies the pending blocks, and returns their number. */
    long copyPending() throws IOException {
        DirtyBlocks blocks = drain();
        for (long number = blocks.next(0); number < blocks.size(); number = blocks.next(number + 1)) {
            disk.transfer().read(number, 1, block.address());
            copy.writeBlock(number, block.address());
        }
        copy.flush();
        return blocks.count();
    }
}
