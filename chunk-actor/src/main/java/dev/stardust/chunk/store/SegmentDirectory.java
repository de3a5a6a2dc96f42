package dev.stardust.chunk.store;

import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.hypervisor.libc.OwnerOnly;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;

/**
 * The directories that hold a store's segments. Each has its own range of segment numbers, so a number alone locates a
 * file. The store's own directory has a symbolic link to each of the others.
 */
public enum SegmentDirectory {
    /** The store's own directory, which every worker can read. It is L2 unless L2 has another directory. */
    MAIN("", 0),
    L2("l2", 2_000_000),
    L3("l3", 3_000_000);

    private static final int END = 4_000_000;
    private static final String LOCK = "lock";

    private final String link;
    private final int firstSegment;

    SegmentDirectory(String link, int firstSegment) {
        this.link = link;
        this.firstSegment = firstSegment;
    }

    public static SegmentDirectory of(int segment) {
        return segment >= L3.firstSegment ? L3 : segment >= L2.firstSegment ? L2 : MAIN;
    }

    public Path path(Path store) {
        return store.resolve(link);
    }

    public boolean isAttached(Path store) {
        return Files.exists(path(store), LinkOption.NOFOLLOW_LINKS);
    }

    public TierLevel level() {
        return this == L3 ? TierLevel.L3 : TierLevel.L2;
    }

    /** Returns the number of the segment that follows {@code newest}, which is null in an empty directory. */
    int after(SegmentFile newest) throws IOException {
        int next = newest == null ? firstSegment : newest.number() + 1;
        if (of(next) != this || next == END) {
            throw new IOException(
                    "the segment numbers of " + newest.file().path().getParent()
                            + " are used up: remove the host from the cluster, and add it with empty directories");
        }
        return next;
    }

    /**
     * Links a store that is not open to a subdirectory of {@code parent}.
     *
     * @param parent null to remove the link, which happens only once the directory has no chunks
     */
    public void configure(Path store, Path parent) throws IOException {
        Path current = path(store);
        if (parent == null) {
            if (Files.exists(current.resolve(LOCK)) && isEmpty(current)) {
                for (int number : SegmentReader.list(current)) {
                    Files.deleteIfExists(SegmentIndex.path(store, number));
                    Files.delete(SegmentFile.path(store, number));
                }
                Files.delete(current);
            }
            return;
        }
        Path target = parent.toAbsolutePath().resolve("stardust-" + link);
        if (!isAttached(store)) {
            create(target);
        } else if (Files.readSymbolicLink(current).equals(target)) {
            return;
        } else if (!Files.exists(target.resolve(LOCK))
                || (Files.exists(current) && !Files.isSameFile(current, target))) {
            throw new IOException("cannot use " + parent + " for " + this + ": the chunks of " + this + " are in "
                    + Files.readSymbolicLink(current) + ". Move that directory to " + target + " first");
        }
        DurableDirectory.create(store);
        AtomicWrite.to(current).durable().link(target);
    }

    private void create(Path target) throws IOException {
        if (!Files.isDirectory(target.getParent()) || !Files.isWritable(target.getParent())) {
            throw new IOException("cannot use " + target.getParent() + " for " + this
                    + ": it is not a directory that the node's user can write. Create it, or mount its device");
        }
        Files.createDirectories(target, OwnerOnly.directory());
        if (!SegmentReader.list(target).isEmpty()) {
            throw new IOException(
                    "cannot use " + target + " for " + this
                            + ": it has the chunks of another node. Choose another directory, or delete this one if that node has left its cluster");
        }
        new DirectoryLock(target).close();
        NativeFile.syncDirectory(target);
        NativeFile.syncDirectory(target.getParent());
    }

    private static boolean isEmpty(Path directory) throws IOException {
        for (int number : SegmentReader.list(directory)) {
            if (Files.size(SegmentFile.path(directory.getParent(), number)) > SegmentFormat.HEADER_BYTES) {
                return false;
            }
        }
        return true;
    }

    /** Locks an attached directory. A missing one is an error, because its chunks would silently count as lost. */
    DirectoryLock lock(Path store) throws IOException {
        if (!Files.exists(path(store).resolve(LOCK))) {
            throw new IOException("the " + this + " directory " + Files.readSymbolicLink(path(store))
                    + " is missing: mount its device. If the device is lost, delete the link " + path(store)
                    + " to continue without its chunks");
        }
        return new DirectoryLock(path(store).toRealPath());
    }
}
