package dev.stardust.chunk.registry;

import dev.stardust.chunk.format.BadArchiveException;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.chunk.store.FreeSpaceReserve;
import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.cluster.protocol.ClusterException;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import java.util.stream.Stream;

/**
 * A directory that caches downloaded container image layers by SHA-256. An incomplete download ends in {@code .part}
 * and is resumed. The least recently used layers are evicted first.
 *
 * <p>An image must not get a private layer by naming its digest. So a layer serves only the image registry that has sent
 * it, and only once that registry confirms that the image's repository has the layer.
 */
public final class LayerCache {
    private static final String PART = ".part";
    private static final long MAX_BYTES = 4L << 30;
    private static final long KEEP_PARTIAL_MS = TimeUnit.DAYS.toMillis(1);

    /** The cache keeps at most the free space divided by this, so that it does not fill a small disk. */
    private static final int SHARE = 10;

    private final Path directory;
    private final Set<String> busy = new HashSet<>();

    /** Creates a cache in a directory, which need not exist yet. */
    public LayerCache(Path directory) {
        this.directory = directory;
    }

    /**
     * Provides a layer, and downloads it if it is not cached.
     *
     * @param host the image registry in the image's name
     * @param registries that registry and its mirrors, in the order in which to try them
     * @param to becomes a hard link to the layer's file
     * @param added receives progress in bytes
     */
    void get(Blob blob, String host, List<RegistryClient> registries, Path to, LongConsumer added) throws IOException {
        String name = fileName(blob, host);
        lock(name);
        try {
            Files.createDirectories(directory);
            Path whole = directory.resolve(name);
            if (isComplete(whole, blob) && isOffered(blob, registries)) {
                added.accept(blob.size());
            } else {
                fetch(blob, registries, whole, added);
            }
            Files.setLastModifiedTime(whole, FileTime.fromMillis(System.currentTimeMillis()));
            Files.createLink(to, whole);
        } finally {
            unlock(name);
        }
    }

    static String fileName(Blob blob, String host) {
        return blob.hex() + "-" + Sha256.of(host);
    }

    private static boolean isOffered(Blob blob, List<RegistryClient> registries) throws IOException {
        for (RegistryClient registry : registries) {
            try {
                if (registry.has(blob)) {
                    return true;
                }
            } catch (ClusterException e) {
                // The download reports the error, unless another registry has the layer.
            }
        }
        return false;
    }

    /** Two images may have the same layer: the second waits. */
    private synchronized void lock(String name) throws InterruptedIOException {
        try {
            while (!busy.add(name)) {
                wait();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted");
        }
    }

    private synchronized void unlock(String name) {
        busy.remove(name);
        notifyAll();
    }

    private static boolean isComplete(Path file, Blob blob) throws IOException {
        return Files.exists(file)
                && Files.size(file) == blob.size()
                && Sha256.of(file).equals(blob.hex());
    }

    private void fetch(Blob blob, List<RegistryClient> registries, Path whole, LongConsumer added) throws IOException {
        Path part = directory.resolve(whole.getFileName() + PART);
        long resumed = Files.exists(part) ? Files.size(part) : 0;
        // A complete file would need no request, which the registry could refuse.
        if (resumed > 0 && resumed >= blob.size()) {
            Files.delete(part);
            resumed = 0;
        }
        added.accept(resumed);
        download(blob, registries, part, added);
        if (resumed > 0 && !isComplete(part, blob)) {
            // The partial file of an earlier attempt may have been damaged.
            Files.delete(part);
            added.accept(-blob.size());
            download(blob, registries, part, added);
        }
        if (!isComplete(part, blob)) {
            Files.delete(part);
            throw new BadArchiveException(
                    "the registry sent corrupt data for the layer " + blob.digest() + ": its SHA-256 is wrong");
        }
        AtomicWrite.to(whole).publish(part);
    }

    private static void download(Blob blob, List<RegistryClient> registries, Path part, LongConsumer added)
            throws IOException {
        if (blob.size() == 0) {
            Files.write(part, new byte[0]);
        }
        for (int i = 0; ; i++) {
            try {
                registries.get(i).download(blob, part, added);
                return;
            } catch (ClusterException e) {
                if (i == registries.size() - 1) {
                    throw e;
                }
            }
        }
    }

    /** Returns the bytes of these blobs that still have to be downloaded. */
    long missing(List<Blob> blobs, String host) throws IOException {
        long bytes = 0;
        for (Blob blob : blobs) {
            String name = fileName(blob, host);
            Path part = directory.resolve(name + PART);
            long here = Files.exists(part) ? Math.min(Files.size(part), blob.size()) : 0;
            bytes += Files.exists(directory.resolve(name)) ? 0 : blob.size() - here;
        }
        return bytes;
    }

    /** Returns whether the disk lacks space for this many more bytes. */
    boolean lacks(long bytes) throws IOException {
        return FreeSpaceReserve.missing(Files.createDirectories(directory), bytes) > 0;
    }

    long freeBytes() throws IOException {
        return Files.getFileStore(Files.createDirectories(directory)).getUsableSpace();
    }

    /** Evicts layers until the cache is within its limit. */
    public synchronized void trim() throws IOException {
        trim(Math.min(MAX_BYTES, freeBytes() / SHARE));
    }

    synchronized void trim(long maxBytes) throws IOException {
        List<Path> files = new ArrayList<>();
        try (Stream<Path> all = Files.list(directory)) {
            all.forEach(files::add);
        }
        record Aged(Path file, long usedMs, long bytes) {}
        List<Aged> newest = new ArrayList<>();
        for (Path file : files) {
            // Keep recent partial downloads, which are likely to be resumed.
            boolean fresh = file.toString().endsWith(PART)
                    && Files.getLastModifiedTime(file).toMillis() > System.currentTimeMillis() - KEEP_PARTIAL_MS;
            if (!fresh && !busy.contains(file.getFileName().toString().replace(PART, ""))) {
                newest.add(new Aged(file, Files.getLastModifiedTime(file).toMillis(), Files.size(file)));
            }
        }
        newest.sort(Comparator.comparingLong(Aged::usedMs).reversed());
        long kept = 0;
        for (Aged file : newest) {
            kept += file.bytes();
            if (kept > maxBytes) {
                Files.delete(file.file());
            }
        }
    }
}
