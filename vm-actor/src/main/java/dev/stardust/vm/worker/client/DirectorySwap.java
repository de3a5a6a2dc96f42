package dev.stardust.vm.worker.client;

import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.volume.DiskDirectory;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.worker.protocol.CreateMachine;
import java.io.IOException;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Replaces the directory of a VM or volume with another directory that then has the same files. Landlock rules follow a
 * directory rather than its name, so this gives a running worker access to the VM, or ends that access. No machine may
 * use the directory meanwhile, and other threads list it with {@link DiskDirectory}.
 */
public final class DirectorySwap {
    private static final int SYS_RENAMEAT2 = 316;
    private static final int AT_FDCWD = -100;
    private static final int RENAME_EXCHANGE = 2;

    private DirectorySwap() {}

    /**
     * Afterwards {@code other} names the VM's former directory, which is empty. A file that exists before the call stays
     * at its path throughout, also in a crash. Newer files and subdirectories are moved just after the exchange. No
     * subdirectory holds data that must outlast a crash, and a mount point stays one when it is moved.
     */
    static void swap(Path other, Path vm) throws IOException {
        swap(other, vm, () -> {});
    }

    /** @param beforeExchange lets a test change the VM's directory meanwhile */
    static void swap(Path other, Path vm, Placeholders.Change beforeExchange) throws IOException {
        clear(other);
        Files.setPosixFilePermissions(other, Files.getPosixFilePermissions(vm));
        Map<Path, Object> linked = new HashMap<>();
        boolean durable;
        try {
            for (Path name : names(vm)) {
                if (!Files.isDirectory(vm.resolve(name), LinkOption.NOFOLLOW_LINKS)) {
                    link(other.resolve(name), vm.resolve(name)).ifPresent(file -> linked.put(name, file));
                }
            }
            durable = linked.keySet().stream().anyMatch(DirectorySwap::holdsGuestData);
            if (durable) {
                NativeFile.syncDirectory(other);
            }
            beforeExchange.run();
            exchange(other, vm);
        } catch (IOException | NativeException e) {
            clear(other);
            throw new IOException(e.getMessage(), e);
        }
        try {
            boolean changed = catchUp(other, vm, linked);
            if (durable && changed) {
                NativeFile.syncDirectory(vm); // The writer may have synced only the former directory.
            }
            if (durable) {
                NativeFile.syncDirectory(vm.getParent());
            }
        } finally {
            // A compromised worker can make the steps above fail, and must still lose the files.
            for (Map.Entry<Path, Object> file : linked.entrySet()) {
                if (identity(vm.resolve(file.getKey())).equals(Optional.of(file.getValue()))) {
                    FileTree.delete(other.resolve(file.getKey()));
                }
            }
        }
        clear(other);
    }

    /** A start creates all other files again. */
    private static boolean holdsGuestData(Path name) {
        return name.toString().contains("delta") || name.toString().startsWith(CreateMachine.WOKEN_MEMORY);
    }

    private static Optional<Object> link(Path link, Path file) throws IOException {
        try {
            return identity(Files.createLink(link, file));
        } catch (NoSuchFileException deleted) {
            return Optional.empty();
        }
    }

    /**
     * Moves the subdirectories, and repeats what the node's background work has changed since the files were linked.
     *
     * @return whether a file has changed
     */
    private static boolean catchUp(Path former, Path vm, Map<Path, Object> linked) throws IOException {
        boolean changed = false;
        Map<Path, Object> deleted = new HashMap<>(linked);
        for (Path name : names(former)) {
            if (!identity(former.resolve(name)).equals(Optional.ofNullable(deleted.remove(name)))) {
                changed |= !Files.isDirectory(former.resolve(name), LinkOption.NOFOLLOW_LINKS);
                try {
                    Files.move(former.resolve(name), vm.resolve(name), StandardCopyOption.ATOMIC_MOVE);
                } catch (NoSuchFileException e) {
                    // It has just been deleted.
                }
            }
        }
        for (Map.Entry<Path, Object> file : deleted.entrySet()) {
            if (identity(vm.resolve(file.getKey())).equals(Optional.of(file.getValue()))) {
                Files.deleteIfExists(vm.resolve(file.getKey()));
            }
        }
        return changed || !deleted.isEmpty();
    }

    private static Optional<Object> identity(Path file) throws IOException {
        try {
            return Optional.of(Files.readAttributes(file, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS)
                    .fileKey());
        } catch (NoSuchFileException deleted) {
            return Optional.empty();
        }
    }

    static void clear(Path directory) throws IOException {
        for (Path name : names(directory)) {
            FileTree.delete(directory.resolve(name));
        }
    }

    /** Returns the names in a directory. */
    static List<Path> names(Path directory) throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            return files.map(Path::getFileName).toList();
        }
    }

    /** Exchanges two names of one file system atomically. */
    public static void exchange(Path one, Path other) {
        ByteBuffer first = Libc.cString(one.toString());
        ByteBuffer second = Libc.cString(other.toString());
        try {
            Libc.check(
                    Libc.C.syscall(
                            SYS_RENAMEAT2,
                            AT_FDCWD,
                            Libc.address(first),
                            AT_FDCWD,
                            Libc.address(second),
                            RENAME_EXCHANGE,
                            0),
                    "exchanging " + one + " and " + other);
        } finally {
            Reference.reachabilityFence(first);
            Reference.reachabilityFence(second);
        }
    }
}
