package dev.stardust.chunk.tier.memory;

import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.store.AtomicFile;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.hypervisor.libc.OpenFlags;
import java.io.File;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/**
 * The chunks that guests map, as one file each in the node's shared memory. Unlike the slots of the {@link MemoryTier},
 * these files never change. Only the node writes them, so a compromised worker cannot alter what other guests see.
 *
 * <p>A worker takes a shared lock on a file, and its mapping keeps that lock. The node deletes files without a lock, so
 * nothing is counted and a crash leaks nothing. Thread safe.
 */
public final class MappedChunks {
    /** The subdirectory of the node's shared memory. */
    public static final String DIRECTORY = "mapped";

    /** At most 1 GiB. */
    private static final int MAX_FILES = 16_384;

    /** Bounds the files that a guest leaves behind by mapping and unmapping in a loop. */
    private static final int REQUESTS_PER_SWEEP = 2_048;

    /** This much, or half of a small file system, stays free for users that cannot fall back to a copy. */
    private static final long RESERVE_BYTES = 256 << 20;

    private static final int LOCK_SHARED_NOW = 1 | 4;

    private final Path directory;
    private final ChunkStore store;
    private final NativeBuffer content = new NativeBuffer(FastCdc.MAX_CHUNK_BYTES);
    private int files;
    private long requests;

    /** @param shared the node's directory in shared memory */
    public MappedChunks(Path shared, ChunkStore store) {
        this.directory = shared.resolve(DIRECTORY);
        this.store = store;
    }

    /** Opens and locks a chunk's file in a worker. Returns its descriptor, or -1 if there is no such file. */
    public static int open(Path shared, ChunkId id) {
        Path file = shared.resolve(DIRECTORY).resolve(id.hex());
        int fd;
        try {
            fd = Libc.open(file.toString(), OpenFlags.READ_ONLY | OpenFlags.CLOEXEC);
        } catch (NativeException missing) {
            return -1;
        }
        if (Libc.C.flock(fd, LOCK_SHARED_NOW) == 0 && Files.exists(file)) {
            return fd;
        }
        Libc.C.close(fd);
        return -1;
    }

    /** Creates a chunk's file, unless the host lacks the chunk or has too many files. */
    public synchronized void create(ChunkId id) throws IOException {
        Path path = directory.resolve(id.hex());
        if (Files.exists(path)) {
            return;
        }
        if (++requests % REQUESTS_PER_SWEEP == 0) {
            deleteUnused();
        }
        Optional<StoredChunk> chunk = files < MAX_FILES ? store.getStored(id) : Optional.empty();
        if (chunk.isEmpty()) {
            return;
        }
        if (Files.notExists(directory)) {
            Files.createDirectory(directory); // Without its parent: plain content must not reach a disk.
        }
        File memory = directory.toFile();
        if (memory.getUsableSpace() < Math.min(RESERVE_BYTES, memory.getTotalSpace() / 2)) {
            throw new IOException("the file system of " + directory + " is nearly full");
        }
        ChunkCodec.decode(chunk.get(), content.address());
        AtomicFile.write(path, file -> {
            file.write(0, content.address(), chunk.get().rawLength());
            file.truncate(FastCdc.MAX_CHUNK_BYTES);
        });
        files++;
    }

    /** Deletes the files that no guest has mapped. */
    public synchronized void deleteUnused() throws IOException {
        if (!Files.isDirectory(directory)) {
            return;
        }
        int kept = 0;
        try (DirectoryStream<Path> all = Files.newDirectoryStream(directory)) {
            for (Path path : all) {
                try (NativeFile file = NativeFile.openRead(path)) {
                    if (file.tryLock()) {
                        Files.delete(path);
                    } else {
                        kept++;
                    }
                }
            }
        }
        files = kept;
    }
}
