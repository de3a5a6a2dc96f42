package dev.stardust.vm.actor;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.cluster.protocol.Causes;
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
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Copies files between clients and the guests of this host. Each file passes through a spool file on the host, so that
 * an interrupted transfer on either side can be resumed. Thread-safe; no method blocks.
 */
final class GuestCopies {
    private static final int MAX_COPIES = 64;
    private static final int NAME_DIGITS = 32;
    private static final long LONGEST_WAIT_MS = 1_000;
    private static final long IDLE_MS = 60_000;
    private static final Duration RETENTION = Duration.ofHours(24);
    private static final int PERMISSIONS = 0777;

    private final Path folder;
    private final GuestAgents agents;
    private final Executor threads;
    private final LongSupplier clockMs;
    private final Map<String, Copy> copies = new HashMap<>();

    private static final class Copy {
        private final String vm;
        private final CopyOrder order;
        private final Path spool;
        private CompletableFuture<Long> transfer;
        private long usedMs;

        Copy(String vm, CopyOrder order, Path spool) {
            this.vm = vm;
            this.order = order;
            this.spool = spool;
        }
    }

    /**
     * Creates the copy service.
     *
     * @param folder directory for the spool files
     * @param threads executor for file I/O and for waiting on guests
     */
    GuestCopies(Path folder, GuestAgents agents, Executor threads, LongSupplier clockMs) {
        this.folder = folder;
        this.agents = agents;
        this.threads = threads;
        this.clockMs = clockMs;
    }

    /** A copy step that performs file I/O. */
    private interface Work {
        CompletionStage<CopyPart> run() throws IOException;
    }

    private CompletionStage<CopyPart> doing(Work work) {
        return CompletableFuture.supplyAsync(
                        () -> {
                            try {
                                return work.run();
                            } catch (IOException e) {
                                throw new UncheckedIOException(e.getMessage(), e);
                            }
                        },
                        threads)
                .thenCompose(stage -> stage)
                .exceptionally(failure -> CopyPart.failed(Causes.text(failure)));
    }

    /** Starts a copy or resumes an interrupted one. The result has the offset from which the client must send. */
    CompletionStage<CopyPart> begin(String vm, String id, CopyOrder order, long waitMs) {
        return doing(() -> {
            if (order.sizeBytes() < 0) {
                throw new IOException("invalid file size: " + order.sizeBytes() + " bytes");
            }
            Files.createDirectories(folder);
            removeOld();
            Copy copy = register(vm, id, order);
            if (order.toGuest()) {
                long there = Files.exists(copy.spool) ? Files.size(copy.spool) : 0;
                return CompletableFuture.completedFuture(CopyPart.at(Math.min(there, order.sizeBytes())));
            }
            synchronized (copy) {
                if (copy.transfer == null) {
                    copy.transfer = agents.agent(vm, false, waitMs)
                            .thenCompose(agent -> agent.download(order.path(), copy.spool, threads))
                            .toCompletableFuture();
                }
            }
            return CompletableFuture.completedFuture(CopyPart.at(0));
        });
    }

    private synchronized Copy register(String vm, String id, CopyOrder order) throws IOException {
        Path spool = folder.resolve(name(vm, order));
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

    private static String name(String vm, CopyOrder order) {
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
        try (DirectoryStream<Path> files = Files.newDirectoryStream(folder)) {
            for (Path file : files) {
                Object changed = Files.getAttribute(file, "unix:ctime");
                if (changed instanceof FileTime time && time.compareTo(limit) < 0) {
                    Files.deleteIfExists(file);
                }
            }
        }
    }

    /** Performs one step of a copy. */
    CompletionStage<CopyPart> step(String vm, String id, CopyStep step) {
        Copy copy = used(vm, id);
        if (copy == null) {
            return CompletableFuture.completedFuture(CopyPart.failed(
                    "the copy session has expired, or the VM has migrated to another host. Run the copy again"
                            + " to resume it"));
        }
        return switch (step.what()) {
            case PUT -> doing(() -> put(copy, step));
            case FINISH -> doing(() -> finish(copy));
            case GET -> doing(() -> get(copy, step.offset()));
            case LEAVE -> doing(() -> leave(copy, id));
        };
    }

    private synchronized Copy used(String vm, String id) {
        Copy copy = copies.get(id);
        if (copy == null || !copy.vm.equals(vm)) {
            return null;
        }
        copy.usedMs = clockMs.getAsLong();
        return copy;
    }

    private static CompletionStage<CopyPart> put(Copy copy, CopyStep step) throws IOException {
        if (step.offset() < 0 || step.offset() > copy.order.sizeBytes() - step.data().length) {
            throw new IOException("the part at offset " + step.offset() + " does not fit in a file of "
                    + copy.order.sizeBytes() + " bytes");
        }
        if (isTransferring(copy)) {
            throw new IOException("cannot add data: the file is already being transferred to the guest");
        }
        try (FileChannel out = FileChannel.open(copy.spool, StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
            ByteBuffer bytes = ByteBuffer.wrap(step.data());
            while (bytes.hasRemaining()) {
                out.write(bytes, step.offset() + bytes.position());
            }
        }
        return CompletableFuture.completedFuture(CopyPart.at(step.offset() + step.data().length));
    }

    /** Starts the transfer to the guest if necessary, and waits up to a second for it to finish. */
    private CompletionStage<CopyPart> finish(Copy copy) throws IOException {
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
                                return CopyPart.at(0);
                            }
                            try {
                                int mode = (int) Files.getAttribute(copy.spool, "unix:mode") & PERMISSIONS;
                                return CopyPart.done(size, mode);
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

    private static CompletionStage<CopyPart> get(Copy copy, long offset) throws IOException {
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
                    : (int) Math.min(GuestSession.MAX_PART_BYTES, Math.min(size, file.nextHole(data)) - data);
            byte[] bytes = new byte[n];
            if (n > 0) {
                NativeBuffer part = new NativeBuffer(n);
                file.read(data, part.address(), n);
                NativeBuffer.copy(part.address(), bytes, 0, n);
            }
            return CompletableFuture.completedFuture(new CopyPart(bytes, data, size, 0, false, ""));
        }
    }

    private CompletionStage<CopyPart> leave(Copy copy, String id) throws IOException {
        synchronized (this) {
            copies.remove(id);
        }
        synchronized (copy) {
            if (copy.transfer != null && copy.transfer.isDone()) {
                Files.deleteIfExists(copy.spool);
            }
        }
        return CompletableFuture.completedFuture(CopyPart.at(0));
    }
}
