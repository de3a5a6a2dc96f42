package dev.stardust.vm.storage.bind;

import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.hypervisor.libc.OpenFlags;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Shows the other nodes of this machine which paths this node's VMs write to. As in QEMU's image locking, a mark is a read lock on
 * one byte. The bytes are those of directories, which no program locks, so a mark needs no file and blocks nothing. The kernel
 * drops the marks when the node exits. Not thread-safe.
 */
final class WriterMarks {
    private static final int F_OFD_GETLK = 36;
    private static final int F_OFD_SETLK = 37;
    private static final short F_RDLCK = 0;
    private static final short F_WRLCK = 1;
    private static final short F_UNLCK = 2;
    private static final int O_DIRECTORY = 0200000;

    /** The bits of an offset. The higher bits are 0 for the directory itself, or else the inode number of a file in it. */
    private static final int BY_CONTAINER = 1;

    private static final int BELOW = 2;
    private static final int INODE_SHIFT = 2;

    /** A directory. Its inode is part of its identity, because a path can get another directory. */
    record Directory(Path path, Object inode) {}

    record Mark(Directory directory, long offset) {
        private Mark with(int bit) {
            return new Mark(directory, offset | bit);
        }
    }

    /**
     * The marks of one writable mount.
     *
     * @param conflicting the marks of writers that exclude it
     */
    record Writer(List<Mark> own, List<Mark> conflicting) {}

    private final ByteBuffer flock = ByteBuffer.allocateDirect(32).order(ByteOrder.nativeOrder());

    /** All marks of a directory use one descriptor, so a node never sees its own marks. */
    private final Map<Directory, Integer> descriptors = new HashMap<>();

    private Set<Mark> marks = Set.of();

    /** Returns no marks for a source that cannot be read. The mount reports that error. */
    static Writer writerTo(Path source, boolean container) {
        List<Mark> places = HostSystem.IS_LINUX ? lineage(source) : List.of();
        List<Mark> own = new ArrayList<>();
        List<Mark> conflicting = new ArrayList<>();
        for (Mark place : places) {
            boolean isSource = own.isEmpty();
            own.add(place.with((isSource ? 0 : BELOW) | (container ? BY_CONTAINER : 0)));
            for (Mark other : isSource ? List.of(place, place.with(BELOW)) : List.of(place)) {
                conflicting.addAll(container ? List.of(other) : List.of(other, other.with(BY_CONTAINER)));
            }
        }
        return new Writer(own, conflicting);
    }

    /** Returns the first byte of the source, and of each directory above it. */
    private static List<Mark> lineage(Path source) {
        try {
            List<Mark> places = new ArrayList<>();
            for (Path path = source.toRealPath(); path != null; path = path.getParent()) {
                boolean isFile = !Files.isDirectory(path);
                Path directory = isFile ? path.getParent() : path;
                long inode = isFile ? (Long) Files.getAttribute(path, "unix:ino") : 0;
                places.add(new Mark(
                        new Directory(
                                directory,
                                Files.readAttributes(directory, BasicFileAttributes.class)
                                        .fileKey()),
                        (inode << INODE_SHIFT) & Long.MAX_VALUE));
            }
            return places;
        } catch (IOException e) {
            return List.of();
        }
    }

    /** Replaces this node's marks. */
    void set(Set<Mark> wanted) {
        wanted.stream().filter(mark -> !marks.contains(mark)).forEach(mark -> control(F_OFD_SETLK, F_RDLCK, mark));
        marks.stream().filter(mark -> !wanted.contains(mark)).forEach(mark -> control(F_OFD_SETLK, F_UNLCK, mark));
        marks = wanted;
        Set<Directory> used = wanted.stream().map(Mark::directory).collect(Collectors.toSet());
        for (Directory directory : List.copyOf(descriptors.keySet())) {
            int descriptor = used.contains(directory) ? -1 : descriptors.remove(directory);
            if (descriptor >= 0) {
                Libc.C.close(descriptor);
            }
        }
    }

    /** Whether another node has a writer that excludes this one. Set its marks first, so that two nodes cannot miss each other. */
    boolean isExcluded(Writer writer) {
        return writer.conflicting.stream()
                .anyMatch(mark -> control(F_OFD_GETLK, F_WRLCK, mark) && flock.getShort(0) != F_UNLCK);
    }

    /** Returns false if the directory cannot be opened, or if its file system has no locks. */
    private boolean control(int command, short type, Mark mark) {
        int descriptor = descriptors.computeIfAbsent(mark.directory, WriterMarks::open);
        // struct flock: type, whence (SEEK_SET), start, length, pid (0).
        flock.putLong(0, 0)
                .putShort(0, type)
                .putLong(8, mark.offset)
                .putLong(16, 1)
                .putLong(24, 0);
        return descriptor >= 0 && Libc.C.fcntl(descriptor, command, Libc.address(flock)) == 0;
    }

    private static int open(Directory directory) {
        try {
            return Libc.open(directory.path.toString(), OpenFlags.READ_ONLY | O_DIRECTORY);
        } catch (NativeException e) {
            return -1; // A node may be allowed to enter a directory above the source, but not to read it.
        }
    }
}
