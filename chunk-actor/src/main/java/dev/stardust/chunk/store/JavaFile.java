package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.MappedMemory;
import java.io.File;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.AsynchronousFileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import jnr.constants.platform.OpenFlags;
import org.agrona.UnsafeApi;

/**
 * Implements file access with Java NIO, for any platform. It uses an asynchronous channel, because an interrupt does
 * not close that. It cannot find or punch holes.
 */
final class JavaFile implements FileAccess {
    private static final int PIECE_BYTES = 256 << 10;

    /** Locks cover bytes far beyond any file's end, because on Windows a lock blocks other readers. */
    private static final long LOCKS_AT = 1L << 61;

    private final Path path;
    private final AsynchronousFileChannel channel;

    JavaFile(Path path, int flags) throws IOException {
        this.path = path;
        List<StandardOpenOption> options = new ArrayList<>(List.of(StandardOpenOption.READ, StandardOpenOption.SPARSE));
        if ((flags & OpenFlags.O_RDWR.intValue()) != 0) {
            options.add(StandardOpenOption.WRITE);
        }
        if ((flags & OpenFlags.O_CREAT.intValue()) != 0) {
            options.add(
                    (flags & OpenFlags.O_EXCL.intValue()) != 0
                            ? StandardOpenOption.CREATE_NEW
                            : StandardOpenOption.CREATE);
        }
        channel = AsynchronousFileChannel.open(path, options.toArray(StandardOpenOption[]::new));
    }

    @Override
    public long size() throws IOException {
        return channel.size();
    }

    @Override
    public long readSome(long position, long address, long length) throws IOException {
        byte[] piece = piece(length);
        int read = read(position, piece);
        NativeBuffer.copy(piece, 0, address, read);
        return read;
    }

    private int read(long position, byte[] piece) throws IOException {
        return Math.max(0, await(channel.read(ByteBuffer.wrap(piece), position), "read"));
    }

    @Override
    public void write(long position, long address, long length) throws IOException {
        for (long done = 0; done < length; done += PIECE_BYTES) {
            byte[] piece = piece(length - done);
            NativeBuffer.copy(address + done, piece, 0, piece.length);
            write(position + done, piece);
        }
    }

    private void write(long position, byte[] piece) throws IOException {
        try {
            for (ByteBuffer rest = ByteBuffer.wrap(piece); rest.hasRemaining(); ) {
                await(channel.write(rest, position + rest.position()), "write");
            }
        } catch (IOException e) {
            // Java reports the cause only as localized text, so check the free space instead.
            throw directory().getUsableSpace() < PIECE_BYTES ? new DiskFullException(path) : e;
        }
    }

    private static byte[] piece(long length) {
        return new byte[(int) Math.min(length, PIECE_BYTES)];
    }

    /** Writes zeros only over non-zero data. Otherwise a guest that trims its disk would fill the host's disk. */
    @Override
    public void punchHole(long position, long length) throws IOException {
        byte[] zeros = piece(length);
        for (long done = 0; done < length; ) {
            byte[] piece = piece(length - done);
            int read = read(position + done, piece);
            if (read == 0) {
                return;
            }
            if (!Arrays.equals(piece, 0, read, zeros, 0, read)) {
                write(position + done, new byte[read]);
            }
            done += read;
        }
    }

    @Override
    public void sync() throws IOException {
        channel.force(false);
    }

    @Override
    public void statfs(long address) {
        UnsafeApi.putLong(address + NativeFile.BLOCK_BYTES_AT, 1);
        UnsafeApi.putLong(address + NativeFile.BLOCKS_AT, directory().getTotalSpace());
        UnsafeApi.putLong(address + NativeFile.AVAILABLE_AT, directory().getUsableSpace());
    }

    private File directory() {
        return path.toAbsolutePath().getParent().toFile();
    }

    @Override
    public void truncate(long size) throws IOException {
        if (size > size()) {
            write(size - 1, new byte[1]);
        } else {
            channel.truncate(size);
        }
    }

    @Override
    public MappedMemory map(boolean writable) throws IOException {
        throw new IOException(HostSystem.needsLinux("mapping " + path));
    }

    @Override
    public boolean tryLock() throws IOException {
        return tryLock(LOCKS_AT, LOCKS_AT, false);
    }

    private boolean tryLock(long position, long length, boolean shared) throws IOException {
        try {
            return channel.tryLock(position, length, shared) != null;
        } catch (OverlappingFileLockException e) {
            return false;
        }
    }

    /** Locks a random byte, because within one JVM even shared locks must not overlap. */
    @Override
    public boolean tryLockShared() throws IOException {
        return tryLock(LOCKS_AT + ThreadLocalRandom.current().nextLong(LOCKS_AT), 1, true);
    }

    @Override
    public long nextData(long position) throws IOException {
        return Math.min(position, size());
    }

    @Override
    public long nextHole(long position) throws IOException {
        return size();
    }

    @Override
    public void close() throws IOException {
        channel.close();
    }

    private int await(Future<Integer> work, String verb) throws IOException {
        try {
            return work.get();
        } catch (ExecutionException e) {
            throw new IOException("cannot " + verb + " " + path + ": " + e.getCause(), e);
        } catch (InterruptedException e) {
            try {
                return await(work, verb);
            } finally {
                Thread.currentThread().interrupt();
            }
        }
    }
}
