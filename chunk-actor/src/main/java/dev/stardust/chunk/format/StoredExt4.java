package dev.stardust.chunk.format;

import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.DiskFullException;
import dev.stardust.chunk.store.FreeSpaceReserve;
import dev.stardust.chunk.store.file.Tool;
import dev.stardust.hypervisor.sandbox.ToolSandbox;
import java.io.IOException;
import java.io.OutputStream;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.IntStream;

/** Copies a guest's ext4 file system from the chunk store to a file that {@link ExtFiles} can read. */
final class StoredExt4 {
    private static final int S_FEATURE_INCOMPAT = 1024 + 0x60;
    private static final int S_JOURNAL_INUM = 1024 + 0xe0;
    private static final int S_JOURNAL_UUID = 1024 + 0xd0;
    private static final int INCOMPAT_RECOVER = 0x4;
    private static final int HEAD_BYTES = 2048;

    private StoredExt4() {}

    /** Copies the disk from {@code start} on to a new directory in {@code directory}, and replays the copy's journal. */
    static Path copy(Manifest disk, long start, ChunkTier chunks, Path directory) throws IOException {
        int first = disk.firstEndingAfter(start);
        if (FreeSpaceReserve.missing(
                        directory,
                        IntStream.range(first, disk.count())
                                .mapToLong(disk::length)
                                .sum())
                > 0) {
            throw new DiskFullException(directory);
        }
        chunks.await(IntStream.range(first, disk.count())
                .mapToObj(disk::id)
                .distinct()
                .toList());
        Path image = Files.createTempDirectory(directory, "ext4-").resolve("image");
        StoredBytes bytes = new StoredBytes(disk, chunks);
        try (RandomAccessFile file = new RandomAccessFile(image.toFile(), "rw")) {
            file.setLength(disk.sizeBytes() - start);
            OutputStream out = Channels.newOutputStream(file.getChannel());
            for (int i = first; i < disk.count(); i++) {
                long from = Math.max(start, disk.offset(i));
                file.seek(from - start);
                bytes.copy(from, disk.end(i) - from, out);
            }
        }
        if (disk.sizeBytes() - start >= HEAD_BYTES && needsRecovery(bytes.read(start, HEAD_BYTES))) {
            Tool.run(
                    Ext4.PACKAGE,
                    "to replay the journal of a disk",
                    List.of(Tool.ofSystem("debugfs"), "-w", "-R", "journal_run", image.toString()),
                    new ToolSandbox().write(image));
        }
        return image;
    }

    /** A journal with a UUID is external, and debugfs would look for it among the host's devices. */
    private static boolean needsRecovery(ByteBuffer head) {
        return (head.getInt(S_FEATURE_INCOMPAT) & INCOMPAT_RECOVER) != 0
                && head.getInt(S_JOURNAL_INUM) != 0
                && (head.getLong(S_JOURNAL_UUID) | head.getLong(S_JOURNAL_UUID + Long.BYTES)) == 0;
    }
}
