package dev.stardust.cluster.stream;

import dev.stardust.cluster.file.AtomicWrite;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.Optional;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * The limits for all streams of a host, in a file of the driver's directory that the node and its workers map. All
 * zeros mean small buffers and no bandwidth limit. Thread-safe.
 */
final class SharedLimits {
    private static final String FILE = "limits.dat";
    private static final int BYTES = 4096;
    private static final int LARGE_BUFFERS_OFFSET = 0;
    private static final int BUDGET_OFFSET = 8;

    /** A table with the hashes of nearby endpoints. A collision only costs a stream its preferred buffer size. */
    private static final int NEARBY_OFFSET = 64;

    private final UnsafeBuffer memory;

    private SharedLimits(UnsafeBuffer memory) {
        this.memory = memory;
    }

    /** Creates the file, for the driver. */
    static SharedLimits create(Path directory) throws IOException {
        Files.deleteIfExists(directory.resolveSibling(FILE));
        // A worker may reconnect at any time, and must not map a file that is still empty.
        AtomicWrite.to(directory.resolve(FILE)).viaSuffix(".new").write(new byte[BYTES]);
        return open(directory);
    }

    /** Saves the file while a restart empties the driver's directory, so that existing mappings stay shared. */
    static void moveOut(Path directory) throws IOException {
        if (Files.exists(directory.resolve(FILE))) {
            Files.move(directory.resolve(FILE), directory.resolveSibling(FILE), StandardCopyOption.ATOMIC_MOVE);
        }
    }

    static void moveBack(Path directory) throws IOException {
        Files.move(directory.resolveSibling(FILE), directory.resolve(FILE), StandardCopyOption.ATOMIC_MOVE);
    }

    /** A client can connect to a restarted driver before {@link #moveBack}. */
    static SharedLimits open(Path directory) throws IOException {
        Optional<SharedLimits> movedOut = map(directory.resolveSibling(FILE));
        return (movedOut.isPresent() ? movedOut : map(directory.resolve(FILE)))
                .orElseGet(() -> new SharedLimits(new UnsafeBuffer(ByteBuffer.allocateDirect(BYTES))));
    }

    private static Optional<SharedLimits> map(Path path) throws IOException {
        try (FileChannel file = FileChannel.open(path, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
            return Optional.of(new SharedLimits(new UnsafeBuffer(file.map(FileChannel.MapMode.READ_WRITE, 0, BYTES))));
        } catch (NoSuchFileException e) {
            return Optional.empty();
        }
    }

    BandwidthBudget budget() {
        return new BandwidthBudget(new UnsafeBuffer(memory, BUDGET_OFFSET, BandwidthBudget.BYTES), System::nanoTime);
    }

    /** Whether the disk has enough free space for large term buffers. Workers may not query that themselves. */
    boolean allowsLargeBuffers() {
        return memory.getLongVolatile(LARGE_BUFFERS_OFFSET) != 0;
    }

    void allowLargeBuffers(boolean allowed) {
        // An idle node must not dirty the page.
        if (allowed != allowsLargeBuffers()) {
            memory.putLongVolatile(LARGE_BUFFERS_OFFSET, allowed ? 1 : 0);
        }
    }

    /** Whether the latest stream to this {@code HOST:PORT} measured a short round trip. */
    boolean isNearby(String endpoint) {
        return memory.getIntVolatile(slot(endpoint)) == endpoint.hashCode();
    }

    void setNearby(String endpoint, boolean nearby) {
        memory.putIntVolatile(slot(endpoint), nearby ? endpoint.hashCode() : ~endpoint.hashCode());
    }

    private static int slot(String endpoint) {
        return NEARBY_OFFSET
                + Integer.BYTES * Math.floorMod(endpoint.hashCode(), (BYTES - NEARBY_OFFSET) / Integer.BYTES);
    }
}
