package dev.stardust.migration.actor;

import dev.stardust.cluster.background.Background;
import dev.stardust.migration.page.KeyedHasher;
import dev.stardust.migration.page.KnownPages;
import dev.stardust.vm.host.service.MigrationCache;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.FileTime;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.agrona.CloseHelper;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Caches, for each VM that may migrate to this host, the latest index of the memory pages that the host already has.
 * The indexes are unlinked files, so none survives a node restart, or a power failure that could damage the indexed
 * pages. Thread-safe.
 */
final class OfferedIndexes {
    /** Small enough for one actor message. */
    static final int PIECE_BYTES = 192 << 10;

    private static final Logger LOG = LoggerFactory.getLogger(OfferedIndexes.class);

    private static final int MAX_INDEXES = 128;

    /** Covers 680 GiB of memory. The newest index is kept even if it is larger. */
    private static final long MOST_BYTES = 4L << 30;

    /** Ordered oldest first. */
    private final Map<String, CachedIndex> byVm = new LinkedHashMap<>();

    /**
     * The description of an index that is sent to the source.
     *
     * @param id the id by which the source requests it
     * @param key the key of its {@link KeyedHasher}
     */
    record Index(String id, long bytes, String key) {}

    private final Path directory;

    /** @param directory on a disk, because an index takes 0.6% of the memory that it covers */
    OfferedIndexes(Path directory) {
        this.directory = directory;
    }

    private record CachedIndex(Index index, List<Version> of, FileChannel content) {}

    private record Version(Object file, long bytes, FileTime changed) {}

    /** Returns the index of these files, and builds it unless the cached index is still current. Blocks. */
    Index of(String vm, long guestPages, List<Path> files) throws IOException {
        List<Version> versions = versions(files);
        synchronized (this) {
            CachedIndex before = byVm.get(vm);
            if (before != null && before.of().equals(versions)) {
                return before.index();
            }
        }
        Path file = Files.createTempFile(Files.createDirectories(directory), "pages-", ".index");
        try {
            KeyedHasher hasher = KeyedHasher.random();
            KnownPages.write(files, guestPages, hasher, file);
            if (!versions(files).equals(versions)) {
                throw new IOException("the cached memory of VM " + vm + " changed while it was being indexed");
            }
            Index index = new Index(UUID.randomUUID().toString(), Files.size(file), hasher.key());
            return enter(vm, new CachedIndex(index, versions, FileChannel.open(file)));
        } finally {
            Files.deleteIfExists(file);
        }
    }

    private static List<Version> versions(List<Path> files) throws IOException {
        List<Version> versions = new ArrayList<>();
        for (Path file : files) {
            BasicFileAttributes now = Files.readAttributes(file, BasicFileAttributes.class);
            versions.add(new Version(now.fileKey(), now.size(), now.lastModifiedTime()));
        }
        return versions;
    }

    /** Adds an index. If two were built concurrently, the first is kept, because a source may already know its id. */
    private synchronized Index enter(String vm, CachedIndex made) {
        CachedIndex before = byVm.get(vm);
        if (before != null && before.of().equals(made.of())) {
            CloseHelper.quietClose(made.content());
            return before.index();
        }
        remove(vm, before);
        byVm.put(vm, made);
        while (byVm.size() > MAX_INDEXES
                || (byVm.size() > 1
                        && byVm.values().stream()
                                        .mapToLong(kept -> kept.index().bytes())
                                        .sum()
                                > MOST_BYTES)) {
            String oldest = byVm.keySet().iterator().next();
            remove(oldest, byVm.get(oldest));
        }
        Background.shared().after("page-indexes", MigrationCache.LIFE.toMillis(), () -> remove(vm, made));
        return made.index();
    }

    private synchronized void remove(String vm, CachedIndex made) {
        if (made != null && byVm.remove(vm, made)) {
            CloseHelper.quietClose(made.content());
        }
    }

    private synchronized Optional<CachedIndex> find(String id) {
        return byVm.values().stream()
                .filter(made -> made.index().id().equals(id))
                .findFirst();
    }

    /** Returns a piece of an index; empty past the end, or if the index was evicted. Blocks. */
    byte[] piece(String id, long offset) {
        CachedIndex made = find(id).orElse(null);
        if (made == null || offset < 0 || offset > made.index().bytes()) {
            return new byte[0];
        }
        ByteBuffer piece =
                ByteBuffer.allocate((int) Math.min(PIECE_BYTES, made.index().bytes() - offset));
        try {
            while (piece.hasRemaining()) {
                if (made.content().read(piece, offset + piece.position()) < 0) {
                    throw new EOFException("the index file is truncated");
                }
            }
            return piece.array();
        } catch (IOException e) {
            LOG.info("cannot read a page index: {}", e.toString());
            return new byte[0];
        }
    }
}
