package dev.stardust.vm.worker.qemu;

import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.PageHasher;
import java.nio.ByteBuffer;
import org.agrona.BufferUtil;
import org.agrona.UnsafeApi;

/**
 * Detects dirty guest pages by hashing them, on hosts whose kernel cannot track QEMU's writes. While the guest runs the
 * result is approximate, because a page can change and change back between a scan and a copy. For a paused guest it
 * therefore reports every page that was ever touched, and the caller skips the pages that the target already has.
 */
final class DirtyByHash implements WriteLog {
    private static final int BATCH = 64;

    private final GuestMemory memory;
    private final PageHasher hasher;
    private final Runnable refresher;

    /** An 8-byte hash per page. Only the entries of touched pages use memory. */
    private final MappedMemory known;

    private final DirtyBitmap touched;

    /**
     * Every page that was ever touched. A page that the guest released is a hole again, but the target may still have
     * old data.
     */
    private final DirtyBitmap ever;

    private final ByteBuffer hashes = BufferUtil.allocateDirectAligned(BATCH * PageHasher.HASH_BYTES, Long.BYTES);

    /** Before the first scan, every page that may hold data counts as dirty. */
    DirtyByHash(GuestMemory memory, PageHasher hasher, Runnable refresher) {
        this.refresher = refresher;
        this.memory = memory;
        this.hasher = hasher;
        touched = DirtyBitmap.forBytes(memory.sizeBytes());
        ever = DirtyBitmap.forBytes(memory.sizeBytes());
        known = MappedMemory.anonymous(touched.pages() * Long.BYTES);
    }

    @Override
    public void collect(DirtyBitmap into, boolean running) {
        if (running) {
            refresh(); // Pausing the guest has already refreshed the view.
            scan(into);
        } else {
            all(into);
        }
    }

    @Override
    public void refresh() {
        refresher.run();
    }

    /** Adds the pages whose hash has changed since the last scan. */
    private void scan(DirtyBitmap into) {
        touched.clear();
        memory.addTouched(touched);
        ever.orInto(touched);
        touched.orInto(ever);
        touched.forEachRun((first, count) -> {
            for (long at = first; at < first + count; at += BATCH) {
                scan(at, (int) Math.min(BATCH, first + count - at), into);
            }
        });
    }

    private void scan(long first, int count, DirtyBitmap into) {
        long address = BufferUtil.address(hashes);
        hasher.hash(memory.address() + first * QemuHost.PAGE_BYTES, count, address);
        for (int i = 0; i < count; i++) {
            // 64 bits are enough: a change hidden by a collision is caught in the final round, when the guest is
            // paused.
            long hash = UnsafeApi.getLong(address + (long) i * PageHasher.HASH_BYTES);
            long last = known.address() + (first + i) * Long.BYTES;
            if (UnsafeApi.getLong(last) != hash) {
                UnsafeApi.putLong(last, hash);
                into.set(first + i);
            }
        }
    }

    /** Adds every page that may differ from its initial content. */
    private void all(DirtyBitmap into) {
        memory.addTouched(into);
        ever.orInto(into);
    }

    @Override
    public void close() {
        known.close();
    }
}
