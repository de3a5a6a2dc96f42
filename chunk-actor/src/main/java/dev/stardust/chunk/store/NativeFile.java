package dev.stardust.chunk.store;

import dev.stardust.cluster.registry.DurableFiles;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.MappedMemory;
import java.io.EOFException;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import jnr.constants.platform.OpenFlags;

/**
 * A file read and written at positions, straight from and to native addresses. Unlike a {@code FileChannel} it is not
 * closed by an interrupted thread, and copies nothing.
 *
 * <p>Reads and writes may run at once. Closing it while one runs is the caller's mistake.
 */
public class NativeFile implements AutoCloseable {
    /** Bytes of a {@code struct statfs}. */
    public static final int STATFS_BYTES = 120;

    /** Where it has the size of a block, the number of all, and that of those which are left. */
    public static final int BLOCK_BYTES_AT = 8;

    public static final int BLOCKS_AT = 16;
    public static final int AVAILABLE_AT = 32;

    /** Of x86-64 ({@code asm-generic/fcntl.h}). */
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

    /** Opens an existing file for reading past the cache, in aligned blocks; null where the file system cannot do that. */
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

    /** Makes the names in a folder durable: files created, renamed or deleted in it before. */
    public static void syncDirectory(Path folder) throws IOException {
        if (HostSystem.IS_LINUX) {
            LinuxFile.syncFolder(folder);
        } else {
            DurableFiles.syncFolder(folder);
        }
    }

    /** Its path as it was opened. */
    public Path path() {
        return path;
    }

    /** Its length in bytes. */
    public long size() throws IOException {
        return access.size();
    }

    /** Reads exactly {@code length} bytes. @throws EOFException when the file ends before */
    public void read(long position, long address, long length) throws IOException {
        long done = readUpTo(position, address, length);
        if (done < length) {
            throw new EOFException(path + " ends at " + (position + done) + ", before " + (position + length));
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
     * Makes a range zero and gives the space of its whole blocks back; the size stays. It is durable as a write is.
     *
     * @throws IOException also when the file system knows no holes
     */
    public void punchHole(long position, long length) throws IOException {
        access.punchHole(position, length);
    }

    /**
     * Returns when all written data, and the size, is on stable storage (fdatasync).
     *
     * @throws IOException and never a {@link DiskFullException}, which may be tried again: the kernel forgets what it could not
     *     write
     */
    public void sync() throws IOException {
        access.sync();
    }

    /** Writes to that address what the kernel says of the file system (statfs(2)). */
    public void statfs(long address) throws IOException {
        access.statfs(address);
    }

    /** Sets the length; new bytes are a hole. */
    public void truncate(long size) throws IOException {
        access.truncate(size);
    }

    /** Maps the whole file, which stays mapped when this is closed, and must not be cut short meanwhile. */
    public MappedMemory map(boolean writable) throws IOException {
        return access.map(writable);
    }

    /** Locks the file against other openings that lock it (flock), until it is closed. Returns whether it could. */
    public boolean tryLock() throws IOException {
        return access.tryLock();
    }

    /** As {@link #tryLock}, but beside others that lock it so. */
    public boolean tryLockShared() throws IOException {
        return access.tryLockShared();
    }

    /** The first position at or after {@code position} that is not in a hole; the file's size when there is none. */
    public long nextData(long position) throws IOException {
        return access.nextData(position);
    }

    /** The first position at or after {@code position}, which is inside the file, that is in a hole or its end. */
    public long nextHole(long position) throws IOException {
        return access.nextHole(position);
    }

    @Override
    public void close() throws IOException {
        access.close();
    }
}
