package dev.stardust.hypervisor.boot;

import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.hypervisor.libc.OpenFlags;
import dev.stardust.hypervisor.memory.GuestMemory;
import java.io.IOException;
import java.io.InputStream;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import org.agrona.BufferUtil;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * An open kernel, initrd, module or BIOS file. Reads are bounds-checked, and data for the guest is read directly into
 * guest RAM.
 */
final class BootFile implements AutoCloseable {
    private static final int SEEK_END = 2;

    private final String name;
    private final Source source;
    private final long sizeBytes;

    /** Positional read access to an open file. */
    private interface Source {
        /** Returns the number of bytes read, or 0 at the end of the file. */
        long read(long offset, long length, long to) throws IOException;

        default void close() {}
    }

    private record Descriptor(int fd) implements Source {
        @Override
        public long read(long offset, long length, long to) throws IOException {
            long n = Libc.C.pread(fd, to, length, offset);
            if (n < 0 && Libc.errno() != Errno.EINTR) {
                throw new IOException(Errno.text(Libc.errno()));
            }
            return n < 0 ? read(offset, length, to) : n;
        }

        @Override
        public void close() {
            Libc.C.close(fd);
        }
    }

    /** Reads a boot file on hosts other than Linux, where QEMU loads the kernel and only its headers are read here. */
    private record Reopened(Path path) implements Source {
        @Override
        public long read(long offset, long length, long to) throws IOException {
            try (InputStream in = Files.newInputStream(path)) {
                in.skipNBytes(offset);
                byte[] bytes = in.readNBytes(Math.toIntExact(length));
                new UnsafeBuffer(to, bytes.length).putBytes(0, bytes);
                return bytes.length;
            }
        }
    }

    /** Takes ownership of an open descriptor. */
    BootFile(String name, int fd, long sizeBytes) {
        this(name, new Descriptor(fd), sizeBytes);
    }

    private BootFile(String name, Source source, long sizeBytes) {
        this.name = name;
        this.source = source;
        this.sizeBytes = sizeBytes;
    }

    /**
     * Opens a file.
     *
     * @param what the file's role in error messages, such as "kernel"
     * @throws BootException if the path is not a readable regular file
     */
    static BootFile open(String what, Path path) {
        String name = "the " + what + " " + path;
        // Check first, because opening a pipe blocks until it has a writer.
        if (Files.exists(path) && !Files.isRegularFile(path)) {
            throw new BootException("cannot read " + name + ": it is not a regular file");
        }
        try {
            if (!HostSystem.IS_LINUX) {
                return new BootFile(name, new Reopened(path), Files.size(path));
            }
            int fd = Libc.open(path.toString(), OpenFlags.READ_ONLY);
            return new BootFile(name, fd, Libc.C.lseek(fd, 0, SEEK_END));
        } catch (IOException e) {
            throw new BootException("cannot read " + name + ": " + e, e);
        } catch (NativeException e) {
            throw new BootException("cannot read " + name + ": " + Errno.text(e.errno()), e);
        }
    }

    /** Returns the file's role and path, for error messages. */
    String name() {
        return name;
    }

    long sizeBytes() {
        return sizeBytes;
    }

    /** Returns whether a range lies within the file. Safe for any argument values. */
    boolean contains(long offset, long length) {
        return offset >= 0 && length >= 0 && length <= sizeBytes - offset;
    }

    /**
     * Reads a range into a little-endian buffer.
     *
     * @throws BootException if the range is outside the file
     */
    ByteBuffer read(long offset, int length) {
        ByteBuffer bytes = ByteBuffer.allocateDirect(length).order(ByteOrder.LITTLE_ENDIAN);
        try {
            readFully(offset, length, BufferUtil.address(bytes));
        } finally {
            Reference.reachabilityFence(bytes);
        }
        return bytes;
    }

    /**
     * Reads a range into guest RAM. The caller has checked that it fits.
     *
     * @throws BootException if the range is outside the file
     */
    void copyTo(GuestMemory memory, long guestAddress, long offset, long length) {
        readFully(offset, length, memory.checkedAddress(guestAddress, length));
        memory.markDirty(guestAddress, length);
    }

    private void readFully(long offset, long length, long to) {
        if (!contains(offset, length)) {
            throw truncated();
        }
        for (long done = 0; done < length; ) {
            long n;
            try {
                n = source.read(offset + done, length - done, to + done);
            } catch (IOException e) {
                throw new BootException("cannot read " + name + ": " + e.getMessage(), e);
            }
            if (n == 0) {
                throw truncated(); // The file shrank after it was opened.
            }
            done += n;
        }
    }

    private BootException truncated() {
        return new BootException(name + " is truncated. Download or copy the file again");
    }

    @Override
    public void close() {
        source.close();
    }
}
