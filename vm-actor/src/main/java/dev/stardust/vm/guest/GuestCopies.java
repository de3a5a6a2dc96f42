package dev.stardust.vm.guest;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.chunk.store.HoleFinder;
import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Copies files between clients and the guests of this host. Each file passes through a spool file on the host, so that
 * an interrupted transfer on either side can be resumed. Thread-safe; no method blocks.
 */
public final class GuestCopies {
    private static final int MAX_COPIES = 64;
    private static final int NAME_DIGITS = 32;
    private static final long LONGEST_WAIT_MS = 1_000;
    private static final long IDLE_MS = 60_000;
    private static final Duration RETENTION = Duration.ofHours(24);
    private static final int PERMISSIONS = 0777;

    private final Path directory;
    private final GuestAgents agents;
    private final Executor threads;
    private final LongSupplier clockMs;
    private final Map<String, Copy> copies = new HashMap<>();

    private static final class Copy {
        private final String vm;
        private final Request order;
        private final Path spool;
        private final HoleFinder holes = new HoleFinder();
        private CompletableFuture<Long> transfer;
        private long usedMs;

        Copy(String vm, Request order, Path spool) {
            this.vm = vm;
            this.order = order;
            this.spool = spool;
        }

        synchronized long nextHole(NativeFile file, long position) throws IOException {
            return holes.nextHole(file, position);
        }
    }

    /**
     * Creates the copy service.
     *
     * @param directory directory for the spool files
     * @param threads executor for file I/O and for waiting on guests
     */
    GuestCopies(Path directory, GuestAgents agents, Executor threads, LongSupplier clockMs) {
        this.directory = directory;
        this.agents = agents;
        this.threads = threads;
        this.clockMs = clockMs;
    }

    /**
     * The file that a client copies.
     *
     * @param toGuest true to copy from the client to the guest
     * @param path the file's path in the guest
     * @param source identifies the client's file; like the remaining fields, it applies only when copying to the guest
     */
    public record Request(boolean toGuest, String path, String source, long sizeBytes, int mode, long modifiedMs) {}

    /** The size and permissions of a file whose transfer between host and guest is complete. */
    public record Transferred(long sizeBytes, int mode) {}

    /**
     * Data from a file of {@code sizeBytes}. If only zeros remain, {@code data} is empty and {@code offset} is the
     * size.
     */
    public record Part(byte[] data, long offset, long sizeBytes) {}

    /** A copy step that performs file I/O. */
    private interface Work<T> {
        CompletionStage<T> run() throws IOException;
    }

    /** A copy step in an open session. */
    private interface SessionWork<T> {
        CompletionStage<T> run(Copy copy) throws IOException;
    }

    private <T> CompletionStage<T> doing(Work<T> work) {
        return CompletableFuture.supplyAsync(
                        () -> {
                            try {
                                return work.run();
                            } catch (IOException e) {
                                throw new UncheckedIOException(e.getMessage(), e);
                            }
                        },
                        threads)
                .thenCompose(stage -> stage);
    }

    /** Starts a copy or resumes an interrupted one. Returns the offset from which the client must send. */
    public CompletionStage<Long> begin(String vm, String id, Request order, long waitMs) {
        return doing(() -> {
            if (order.sizeBytes() < 0) {
                throw new IOException("invalid file size: " + order.sizeBytes() + " bytes");
            }
            Files.createDirectories(directory);
            removeOld();
            Copy copy = register(vm, id, order);
            if (order.toGuest()) {
                long there = Files.exists(copy.spool) ? Files.size(copy.spool) : 0;
                return CompletableFuture.completedFuture(Math.min(there, order.sizeBytes()));
            }
            synchronized (copy) {
                if (copy.transfer == null) {
                    copy.transfer = agents.agent(vm, false, waitMs)
                            .thenCompose(agent -> agent.download(order.path(), copy.spool, threads))
                            .toCompletableFuture();
                }
            }
            return CompletableFuture.completedFuture(0L);
        });
    }

    private synchronized Copy register(String vm, String id, Request order) throws IOException {
        Path spool = directory.resolve(name(vm, order));
        Copy same = null;
        for (Map.Entry<String, Copy> known : Map.copyOf(copies).entrySet()) {
            Copy copy = known.getValue();
            boolean idle = clockMs.getAsLong() - copy.usedMs > IDLE_MS;
            if (copy.spool.equals(spool)) {
                // The new session replaces the one that started this copy. If that client is still there, it is told to
                // retry.
                same = copy;
                copies.remove(known.getKey());
            } else if (idle && !isTransferring(copy)) {
                copies.remove(known.getKey());
            }
        }
        if (copies.size() == MAX_COPIES) {
            throw new IOException("the host has reached its limit of " + MAX_COPIES
                    + " concurrent file copies. Try again when some have finished");
        }
        if (same != null && order.toGuest() && isTransferring(same)) {
            throw new IOException("this file is already being copied to " + order.path());
        }
        Copy copy = same != null && isTransferring(same) ? same : new Copy(vm, order, spool);
        copy.usedMs = clockMs.getAsLong();
        copies.put(id, copy);
        return copy;
    }

    private static boolean isTransferring(Copy copy) {
        synchronized (copy) {
            return copy.transfer != null && !copy.transfer.isDone();
        }
    }

    private static String name(String vm, Request order) {
        String all = String.join(
                "\0",
                vm,
                order.toGuest() ? "to" : "from",
                order.path(),
                order.source(),
                Long.toString(order.sizeBytes()),
                Long.toString(order.modifiedMs()));
        return Sha256.of(all).substring(0, NAME_DIGITS);
    }

    /** Deletes the spool files of copies that were never resumed. */
    private void removeOld() throws IOException {
        FileTime limit = FileTime.fromMillis(System.currentTimeMillis() - RETENTION.toMillis());
        try (DirectoryStream<Path> files = Files.newDirectoryStream(directory)) {
            for (Path file : files) {
                Object changed = Files.getAttribute(file, "unix:ctime");
                if (changed instanceof FileTime time && time.compareTo(limit) < 0) {
                    Files.deleteIfExists(file);
                }
            }
        }
    }

    /** Adds data to the file for the guest, and returns the offset after it. Gaps between parts are zeros. */
    public CompletionStage<Long> put(String vm, String id, long offset, byte[] data) {
        return inSession(vm, id, copy -> write(copy, offset, data));
    }

    /** Starts the transfer to the guest if necessary. Returns empty if the transfer does not finish within a second. */
    public CompletionStage<Optional<Transferred>> finish(String vm, String id) {
        return inSession(vm, id, this::awaitTransfer);
    }

    /** Returns the next data of the guest's file at or after {@code offset}, skipping holes. */
    public CompletionStage<Part> get(String vm, String id, long offset) {
        return inSession(vm, id, copy -> read(copy, offset));
    }

    /** Closes a session. The spool file is kept if the copy can still be resumed. */
    public CompletionStage<Void> leave(String vm, String id) {
        return inSession(vm, id, copy -> close(copy, id));
    }

    private <T> CompletionStage<T> inSession(String vm, String id, SessionWork<T> work) {
        Copy copy = used(vm, id);
        if (copy == null) {
            return CompletableFuture.failedFuture(
                    new IOException("the copy session has expired, or the VM has migrated to another host."
                            + " Run the copy again to resume it"));
        }
        return doing(() -> work.run(copy));
    }

    private synchronized Copy used(String vm, String id) {
        Copy copy = copies.get(id);
        if (copy == null || !copy.vm.equals(vm)) {
            return null;
        }
        copy.usedMs = clockMs.getAsLong();
        return copy;
    }

    private static CompletionStage<Long> write(Copy copy, long offset, byte[] data) throws IOException {
        if (offset < 0 || offset > copy.order.sizeBytes() - data.length) {
            throw new IOException(
                    "the part at offset " + offset + " does not fit in a file of " + copy.order.sizeBytes() + " bytes");
        }
        if (isTransferring(copy)) {
            throw new IOException("cannot add data: the file is already being transferred to the guest");
        }
        try (FileChannel out = FileChannel.open(copy.spool, StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
            ByteBuffer bytes = ByteBuffer.wrap(data);
            while (bytes.hasRemaining()) {
                out.write(bytes, offset + bytes.position());
            }
        }
        return CompletableFuture.completedFuture(offset + data.length);
    }

    private CompletionStage<Optional<Transferred>> awaitTransfer(Copy copy) throws IOException {
        CompletableFuture<Long> transfer;
        synchronized (copy) {
            if (copy.transfer == null) {
                complete(copy);
                copy.transfer = agents.agent(copy.vm, false, LONGEST_WAIT_MS)
                        .thenCompose(agent -> agent.upload(copy.spool, copy.order.path(), threads))
                        .toCompletableFuture();
            }
            transfer = copy.transfer;
        }
        return transfer.copy()
                .completeOnTimeout(-1L, LONGEST_WAIT_MS, TimeUnit.MILLISECONDS)
                .thenApplyAsync(
                        size -> {
                            if (size < 0) {
                                return Optional.empty();
                            }
                            try {
                                int mode = (int) Files.getAttribute(copy.spool, "unix:mode") & PERMISSIONS;
                                return Optional.of(new Transferred(size, mode));
                            } catch (IOException e) {
                                throw new UncheckedIOException(e.getMessage(), e);
                            }
                        },
                        threads);
    }

    /** Gives the spool file the size, permissions and modification time of the client's file. */
    private static void complete(Copy copy) throws IOException {
        try (NativeFile file =
                Files.exists(copy.spool) ? NativeFile.openWrite(copy.spool) : NativeFile.create(copy.spool)) {
            file.truncate(copy.order.sizeBytes());
        }
        Files.setAttribute(copy.spool, "unix:mode", copy.order.mode() & PERMISSIONS);
        Files.setLastModifiedTime(copy.spool, FileTime.fromMillis(copy.order.modifiedMs()));
    }

    private static CompletionStage<Part> read(Copy copy, long offset) throws IOException {
        synchronized (copy) {
            if (copy.transfer == null || !copy.transfer.isDone()) {
                throw new IOException("the file has not been received from the guest yet");
            }
        }
        try (NativeFile file = NativeFile.openRead(copy.spool)) {
            long size = file.size();
            long data = offset < 0 || offset >= size ? size : Math.min(size, file.nextData(offset));
            int n = data == size
                    ? 0
                    : (int) Math.min(GuestSession.MAX_PART_BYTES, Math.min(size, copy.nextHole(file, data)) - data);
            byte[] bytes = new byte[n];
            if (n > 0) {
                try (NativeBuffer part = new NativeBuffer(n)) {
                    file.read(data, part.address(), n);
                    NativeBuffer.copy(part.address(), bytes, 0, n);
                }
            }
            return CompletableFuture.completedFuture(new Part(bytes, data, size));
        }
    }

    private CompletionStage<Void> close(Copy copy, String id) throws IOException {
        synchronized (this) {
            copies.remove(id);
        }
        synchronized (copy) {
            if (copy.transfer != null && copy.transfer.isDone()) {
                Files.deleteIfExists(copy.spool);
            }
        }
        return CompletableFuture.completedFuture(null);
    }

    /** Returns whether a file is being transferred between this host and the guest, or waits for its client. */
    public synchronized boolean hasOpen(String vm) {
        return copies.values().stream()
                .anyMatch(copy -> copy.vm.equals(vm) && clockMs.getAsLong() - copy.usedMs <= IDLE_MS);
    }
}
