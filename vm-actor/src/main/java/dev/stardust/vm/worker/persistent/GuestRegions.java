package dev.stardust.vm.worker.persistent;

import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.vm.spec.PersistentMemory;
import dev.stardust.vm.worker.save.BootState;
import dev.stardust.vm.worker.save.Commit;
import dev.stardust.vm.worker.save.Region;
import dev.stardust.vm.worker.save.RegionTable;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.List;
import org.agrona.BitUtil;
import org.agrona.UnsafeApi;

/** The region table and the reserve of a running VM, and the guest's requests that change them. Not thread-safe. */
final class GuestRegions {
    static final int LIST = 1;
    static final int FILES = 2;
    static final int MARK = 3;
    static final int UNMARK = 4;
    static final int COMPACT = 5;
    static final int SAVE = 6;
    static final int DISCARD = 7;

    /** The offset of s_feature_incompat in an ext4 file system, and its flag for a journal that is in use. */
    private static final int EXT4_FEATURES_AT = 1024 + 0x60;

    private static final int EXT4_NEEDS_RECOVERY = 4;

    private final MemoryBlock block;
    private final PersistentMemory settings;
    private final ControlArea control;
    private RegionTable table = RegionTable.EMPTY;
    private BootState boot = BootState.EMPTY;
    private long usedBytes;
    private long balloonBytes;
    private long shutdownBytes;

    GuestRegions(MemoryBlock block, PersistentMemory settings) {
        this.block = block;
        this.settings = settings;
        control = new ControlArea(block);
    }

    ControlArea control() {
        return control;
    }

    /** Prepares a boot with the regions as they are. */
    void boot(BootState state) {
        boot = state;
        setBalloon(0);
    }

    /** Prepares a boot from a save whose pages are loaded. Its device may have been smaller. */
    void boot(Commit saved) {
        resume(saved);
        shutdownBytes = saved.writtenBytes();
        long oldControl = Math.max(0, saved.deviceBytes() - ControlArea.BYTES);
        block.discard(oldControl, block.sizeBytes() - oldControl);
        boot(
                saved.clean()
                        ? new BootState(BootState.Kind.CLEAN, "")
                        : new BootState(
                                BootState.Kind.UNCLEAN, "the guest had not shut down when the regions were saved"));
    }

    /** Continues with a guest that resumes from a snapshot or a migration. */
    void resume(Commit saved) {
        table = RegionTable.of(saved.regions());
        boot = saved.boot();
        usedBytes = saved.usedBytes();
        balloonBytes = saved.balloonBytes();
        shutdownBytes = saved.shutdownBytes();
    }

    /** Describes the current state. {@code stopped} means that the guest will not run again. */
    Commit commit(long sequence, long savedAtMs, long writtenBytes, boolean stopped) {
        boolean clean = stopped && (UnsafeApi.getInt(block.address() + EXT4_FEATURES_AT) & EXT4_NEEDS_RECOVERY) == 0;
        return new Commit(
                sequence,
                block.sizeBytes(),
                savedAtMs,
                clean,
                writtenBytes,
                shutdownBytes,
                usedBytes,
                stopped ? 0 : balloonBytes,
                boot,
                table.list());
    }

    /** Returns the memory, in whole MiB, that the regions have taken from the balloon. */
    long borrowedBytes() {
        long used = BitUtil.align(Math.min(usedBytes, (long) settings.maxMib() << 20), 1L << 20);
        return Math.max(0, used - ((long) settings.costMib() << 20));
    }

    void setBalloon(long bytes) {
        balloonBytes = bytes;
        control.publish(boot, Math.min((long) settings.maxMib() << 20, ((long) settings.costMib() << 20) + bytes));
    }

    void compact() {
        table = table.compact();
    }

    /** Answers any request other than {@link #SAVE}. */
    void answer(ControlArea.Request request) {
        int errno;
        try {
            errno = apply(request.operation(), request.payload());
        } catch (RegionTable.FullException e) {
            errno = Errno.ENOSPC;
        } catch (IllegalArgumentException | BufferUnderflowException e) {
            errno = Errno.EINVAL;
        }
        control.respond(request, errno, request.operation() == LIST ? table.list() : List.of());
    }

    private int apply(int operation, ByteBuffer payload) {
        switch (operation) {
            case FILES -> {
                long used = payload.getLong();
                require(used >= 0 && used <= block.sizeBytes());
                table = table.withFiles(Region.readAll(payload));
                usedBytes = used;
            }
            case MARK -> table = table.mark(one(payload));
            case UNMARK -> {
                RegionTable before = table;
                table = table.unmark(one(payload));
                return table.equals(before) ? Errno.ENOENT : 0;
            }
            case COMPACT -> compact();
            case DISCARD -> discard(payload);
            default -> require(operation == LIST);
        }
        return 0;
    }

    private static Region one(ByteBuffer payload) {
        List<Region> all = Region.readAll(payload);
        require(all.size() == 1);
        return all.get(0);
    }

    private void discard(ByteBuffer ranges) {
        long end = block.sizeBytes() - ControlArea.BYTES;
        long total = 0;
        while (ranges.hasRemaining()) {
            long offset = ranges.getLong();
            long length = ranges.getLong();
            total += length;
            require(offset >= 0
                    && length > 0
                    && length <= end - offset
                    && total <= end
                    && (offset | length) % DirtyBitmap.PAGE_SIZE == 0);
            block.discard(offset, length);
        }
    }

    private static void require(boolean valid) {
        if (!valid) {
            throw new IllegalArgumentException("malformed request");
        }
    }
}
