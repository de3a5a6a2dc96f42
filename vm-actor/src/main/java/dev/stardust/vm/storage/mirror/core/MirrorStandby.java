package dev.stardust.vm.storage.mirror.core;

import dev.stardust.chunk.store.DiskFullException;
import dev.stardust.vm.worker.mirror.DirtyRegions;
import dev.stardust.vm.worker.mirror.MirrorDisk;
import dev.stardust.vm.worker.mirror.MirrorMessage;
import dev.stardust.vm.worker.mirror.MirrorMessage.Clean;
import dev.stardust.vm.worker.mirror.MirrorMessage.Compare;
import dev.stardust.vm.worker.mirror.MirrorMessage.Differs;
import dev.stardust.vm.worker.mirror.MirrorMessage.Flush;
import dev.stardust.vm.worker.mirror.MirrorMessage.Hello;
import dev.stardust.vm.worker.mirror.MirrorMessage.Mark;
import dev.stardust.vm.worker.mirror.MirrorMessage.Regions;
import dev.stardust.vm.worker.mirror.MirrorMessage.Released;
import dev.stardust.vm.worker.mirror.MirrorMessage.Repair;
import dev.stardust.vm.worker.mirror.MirrorMessage.Survey;
import dev.stardust.vm.worker.mirror.MirrorMessage.Synced;
import dev.stardust.vm.worker.mirror.MirrorMessage.Welcome;
import dev.stardust.vm.worker.mirror.MirrorMessage.Write;
import dev.stardust.vm.worker.mirror.MirrorMessage.Zero;
import dev.stardust.vm.worker.mirror.RegionLayout;
import java.io.IOException;
import java.util.Arrays;
import java.util.BitSet;
import java.util.function.Consumer;

/**
 * Applies the messages of one connection to a standby copy, in order. The owner must close the copy's previous
 * connection first, and close this one after any failure. Not thread-safe.
 */
public final class MirrorStandby {
    /** Durably replaces the copy's record. */
    @FunctionalInterface
    public interface RecordStore {
        void store(CopyRecord record) throws IOException;
    }

    private final Hello hello;
    private final MirrorDisk disk;
    private final DirtyRegions dirty;
    private final RecordStore records;
    private final Consumer<MirrorMessage> primary;
    private CopyRecord record;
    private long appliedBytes;
    private long releasedBytes;

    /** Accepts a primary that {@link CopyRecord#refusal} does not refuse. */
    public MirrorStandby(
            Hello hello, CopyRecord record, MirrorDisk disk, RecordStore records, Consumer<MirrorMessage> primary)
            throws IOException {
        this.hello = hello;
        this.record = record;
        this.disk = disk;
        this.records = records;
        this.primary = primary;
        dirty = new DirtyRegions(disk);
        store(record.promising(hello.generation()));
        primary.accept(new Welcome(record.content() == CopyRecord.Content.BLANK));
    }

    private void store(CopyRecord next) throws IOException {
        if (!next.equals(record)) {
            records.store(next);
            record = next;
        }
    }

    public void apply(MirrorMessage message) throws IOException {
        if (message instanceof Write write) {
            mark(write.offset(), write.data().length);
            disk.write(write.offset(), write.data());
        } else if (message instanceof Flush flush) {
            flush(flush);
        } else if (message instanceof Zero zero) {
            mark(zero.offset(), zero.length());
            disk.zero(zero.offset(), zero.length());
        } else if (message instanceof Repair repair) {
            mark(repair.offset(), repair.data().length);
            disk.repair(repair.offset(), repair.data());
        } else {
            control(message);
        }
        appliedBytes += MirrorMessage.weightOf(message);
        if (appliedBytes - releasedBytes >= disk.layout().messageBytes()) {
            releasedBytes = appliedBytes;
            primary.accept(new Released(releasedBytes));
        }
    }

    private void control(MirrorMessage message) throws IOException {
        if (message instanceof Compare compare) {
            primary.accept(new Differs(compare.tag(), compare.region(), differingPieces(compare)));
        } else if (message instanceof Survey survey) {
            BitSet written = survey.withWritten() ? disk.writtenRegions() : new BitSet();
            primary.accept(new Regions(survey.tag(), disk.origin(), dirty.regions(), written));
        } else if (message instanceof Mark mark && mark.dirty().length() <= regions()) {
            // An in-sync copy stays consistent, because it differs only in writes that were never acknowledged.
            store(hello.inSync() ? record : record.mixed());
            dirty.mark(mark.dirty());
        } else if (message instanceof Clean) {
            dirty.clean();
        } else {
            throw new IOException(
                    "the primary sent an invalid " + message.getClass().getSimpleName());
        }
    }

    private int regions() {
        return disk.layout().regions(disk.sizeBytes());
    }

    private void mark(long offset, long length) throws IOException {
        if (offset < 0 || length < 0 || length > disk.sizeBytes() - offset) {
            throw new IOException("the primary sent a write beyond the end of the disk");
        }
        dirty.mark(offset, length);
    }

    private void flush(Flush flush) throws IOException {
        try {
            disk.sync();
        } catch (DiskFullException e) {
            throw e;
        } catch (IOException e) {
            store(record.failed());
            throw e;
        }
        store(record.consistentAt(flush.generation()));
        if (flush.checkpoint()) {
            dirty.checkpoint();
        }
        primary.accept(new Synced(flush.id(), flush.generation()));
    }

    private long differingPieces(Compare compare) throws IOException {
        byte[] own = compare.region() >= 0 && compare.region() < regions() ? disk.digests(compare.region()) : null;
        if (own == null || own.length != compare.digests().length) {
            throw new IOException("the primary sent the digests of an invalid region");
        }
        long pieces = 0;
        for (int at = 0; at < own.length; at += RegionLayout.DIGEST_BYTES) {
            int end = at + RegionLayout.DIGEST_BYTES;
            if (!Arrays.equals(own, at, end, compare.digests(), at, end)) {
                pieces |= 1L << (at / RegionLayout.DIGEST_BYTES);
            }
        }
        return pieces;
    }
}
