package dev.stardust.vm.worker.save;

import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.vm.spec.PersistentMemory;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;

/**
 * The record that completes a save.
 *
 * @param sequence increases with each save of a VM
 * @param clean whether the guest had shut its file system down
 * @param writtenBytes the bytes that the pages of this save took
 * @param shutdownBytes the {@code writtenBytes} of the save that the guest booted with
 * @param boot what the guest found when it booted
 */
public record Commit(
        long sequence,
        long deviceBytes,
        long savedAtMs,
        boolean clean,
        long writtenBytes,
        long shutdownBytes,
        long usedBytes,
        long balloonBytes,
        BootState boot,
        List<Region> regions) {
    /** The state before the first save. */
    public static final Commit NONE = new Commit(0, 0, 0, false, 0, 0, 0, 0, BootState.EMPTY, List.of());

    private static final long MAX_DEVICE_BYTES = (2L * PersistentMemory.MAX_MIB) << 20;

    void write(ByteBuffer out) {
        byte[] reason = boot.reason().getBytes(StandardCharsets.UTF_8);
        out.putLong(sequence).putLong(deviceBytes).putLong(savedAtMs).putInt(clean ? 1 : 0);
        out.putLong(writtenBytes).putLong(shutdownBytes).putLong(usedBytes).putLong(balloonBytes);
        out.putInt(boot.kind().code()).putChar((char) reason.length).put(reason);
        regions.forEach(region -> region.write(out));
    }

    static Commit read(ByteBuffer in) throws RejectedSaveException {
        try {
            Commit commit = new Commit(
                    in.getLong(),
                    in.getLong(),
                    in.getLong(),
                    in.getInt() != 0,
                    in.getLong(),
                    in.getLong(),
                    in.getLong(),
                    in.getLong(),
                    readBoot(in),
                    RegionTable.of(Region.readAll(in)).list());
            if (commit.deviceBytes <= 0
                    || commit.deviceBytes > MAX_DEVICE_BYTES
                    || commit.deviceBytes % DirtyBitmap.PAGE_SIZE != 0
                    || (commit.usedBytes | commit.balloonBytes) < 0) {
                throw new IllegalArgumentException("invalid sizes");
            }
            return commit;
        } catch (BufferUnderflowException | IllegalArgumentException e) {
            throw new RejectedSaveException("the save file has a malformed region table");
        }
    }

    private static BootState readBoot(ByteBuffer in) {
        BootState.Kind kind = BootState.Kind.of(in.getInt());
        byte[] reason = new byte[in.getChar()];
        in.get(reason);
        return new BootState(kind, new String(reason, StandardCharsets.UTF_8).replaceAll("\\p{Cc}", "?"));
    }

    /** Returns a copy with another sequence number. */
    public Commit numbered(long other) {
        return new Commit(
                other,
                deviceBytes,
                savedAtMs,
                clean,
                writtenBytes,
                shutdownBytes,
                usedBytes,
                balloonBytes,
                boot,
                regions);
    }

    /** Describes this state for users. */
    public MemoryStatus status(PersistentMemory settings, String problem) {
        long persistent = Math.max((long) settings.sizeMib() << 20, usedBytes);
        long reserved = Math.max(0, ((long) settings.costMib() << 20) + balloonBytes - persistent);
        return new MemoryStatus(
                persistent,
                reserved,
                usedBytes,
                balloonBytes,
                boot.kind().label(),
                boot.reason(),
                savedAtMs,
                writtenBytes,
                shutdownBytes,
                problem,
                regions);
    }
}
