package dev.stardust.chunk.store;

import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.MappedMemory;
import java.io.EOFException;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import jnr.constants.platform.OpenFlags;

/**
 * A file with positional reads and writes directly to and from native memory. Unlike a {@code FileChannel}, it copies
 * nothing and is not closed when a thread is interrupted.
 *
 * <p>Reads and writes may run concurrently. The caller must not close the file while one is running.
 */
public class NativeFile implements AutoCloseable {
    /** Bytes of a {@code struct statfs}. */
    public static final int STATFS_BYTES = 120;

    /** The offsets in {@code struct statfs} of the block size, the total blocks and the available blocks. */
    public static final int BLOCK_BYTES_AT = 8;

    public static final int BLOCKS_AT = 16;
    public static final int AVAILABLE_AT = 32;

    /** The value on x86-64 ({@code asm-generic/fcntl.h}). */
    private static final int O_DIRECT = 0x4000;

    private final Path path;
    private final FileAccess access;

    protected NativeFile(Path path, int flags) throws IOException {
        this.path = path;
        access = FileAccess.open(path, flags);
    }

    /** Opens an existing file for reading. */
    public static NativeFile openRead(Path path) throws IOException {
        return new NativeFile(path, OpenFlags.O_RDONLY.intValue());
    }

    /**
     * Opens an existing file for direct I/O in aligned blocks. Returns null if the file system does not support that.
     */
    static NativeFile openDirect(Path path) throws IOException {
        try {
            return HostSystem.IS_LINUX ? new NativeFile(path, OpenFlags.O_RDONLY.intValue() | O_DIRECT) : null;
        } catch (NoSuchFileException e) {
            throw e;
        } catch (IOException e) {
            return null;
        }
    }

    /** Opens an existing file for reading and writing. */
    public static NativeFile openWrite(Path path) throws IOException {
        return new NativeFile(path, OpenFlags.O_RDWR.intValue());
    }

    /** Creates a file that must not exist yet, for reading and writing. */
    public static NativeFile create(Path path) throws IOException {
        return new NativeFile(path, createFlags());
    }

    static int createFlags() {
        return OpenFlags.O_RDWR.intValue() | OpenFlags.O_CREAT.intValue() | OpenFlags.O_EXCL.intValue();
    }

    /** Syncs a directory, so that earlier creations, renames and deletions in it are durable. */
    public static void syncDirectory(Path directory) throws IOException {
        if (HostSystem.IS_LINUX) {
            LinuxFile.syncDirectory(directory);
        } else {
            AtomicWrite.syncDirectory(directory);
        }
    }

    /** Returns the path with which the file was opened. */
    public Path path() {
        return path;
    }

    /** Returns the file's length in bytes. */
    public long size() throws IOException {
        return access.size();
    }

    /**
     * Reads exactly {@code length} bytes.
     *
     * @throws EOFException if the file ends earlier
     */
    public void read(long position, long address, long length) throws IOException {
        long done = readUpTo(position, address, length);
        if (done < length) {
            throw new EOFException("unexpected end of " + path + ": it ends at byte " + (position + done) + ", but "
                    + (position + length) + " bytes are needed");
        }
    }

    /** Reads {@code length} bytes or up to the end of the file; returns how many. */
    public long readUpTo(long position, long address, long length) throws IOException {
        long done = 0;
        while (done < length) {
            long n = readSome(position + done, address + done, length - done);
            if (n == 0) {
                break;
            }
            done += n;
        }
        return done;
    }

    /** Reads up to {@code length} bytes by one call; returns how many, 0 at the end of the file. */
    long readSome(long position, long address, long length) throws IOException {
        return access.readSome(position, address, length);
    }

    /** Writes {@code length} bytes; after an error an unknown part of them is written. */
    public void write(long position, long address, long length) throws IOException {
        access.write(position, address, length);
    }

    /**
     * Zeroes a range and frees its whole blocks, without changing the file's size. Like a write, it is durable after a
     * sync.
     *
     * @throws IOException also if the file system does not support holes
     */
    public void punchHole(long position, long length) throws IOException {
        access.punchHole(position, length);
    }

    /**
     * Returns when all written data and the file's size are on stable storage (fdatasync).
     *
     * @throws IOException on failure, but never the retryable {@link DiskFullException}: the kernel discards the
     *     data that it could not write
     */
    public void sync() throws IOException {
        access.sync();
    }

    /** Starts to write a range to the disk, so that a later {@link #sync} is short. */
    public void startWriteback(long position, long length) throws IOException {
        access.startWriteback(position, length);
    }

    /** Writes the file system's {@code struct statfs} to {@code address}. */
    public void statfs(long address) throws IOException {
        access.statfs(address);
    }

    /** Sets the length; new bytes are a hole. */
    public void truncate(long size) throws IOException {
        access.truncate(size);
    }

    /** Maps the whole file. The mapping survives closing the file, and the file must not be truncated while mapped. */
    public MappedMemory map(boolean writable) throws IOException {
        return access.map(writable);
    }

    /**
     * Tries to take an exclusive advisory lock (flock), which is held until the file is closed. Returns whether it
     * succeeded.
     */
    public boolean tryLock() throws IOException {
        return access.tryLock();
    }

    /** Like {@link #tryLock}, but takes a shared lock. */
    public boolean tryLockShared() throws IOException {
        return access.tryLockShared();
    }

    /** The first position at or after {@code position} that is not in a hole; the file's size when there is none. */
    public long nextData(long position) throws IOException {
        return access.nextData(position);
    }

    /**
     * Returns the first hole at or after {@code position}, which must be inside the file. The end of the file counts as
     * a hole.
     */
    public long nextHole(long position) throws IOException {
        return access.nextHole(position);
    }

    /** Returns the file's length without its holes. */
    public long dataBytes() throws IOException {
        long size = size();
        long bytes = 0;
        for (long at = nextData(0); at < size; ) {
            long end = Math.min(nextHole(at), size);
            bytes += end - at;
            at = nextData(end);
        }
        return bytes;
    }

    @Override
    public void close() throws IOException {
        access.close();
    }
}
