package dev.stardust.vm.memory.persistent;

import dev.stardust.chunk.store.FreeSpaceReserve;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.worker.client.DirectorySwap;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.function.BooleanSupplier;

/**
 * Moves the saves of a VM without a machine to another device. The copy is created as {@code memories/.moving-NAME},
 * which is then exchanged with the VM's entry. At every point in time, the entry is therefore complete, and the other
 * name is garbage. Each of them is a directory or a link to one. Methods block.
 *
 * @param entry {@code memories/NAME}
 */
record SaveMove(Path entry) {
    private static final String PREFIX = ".moving-";
    private static final long STEP_BYTES = 8 << 20;

    /** Deletes what interrupted moves have left, unless it is on a device that is not mounted. */
    static void removeLeftovers(Path memories) throws IOException {
        for (Path entry : SaveDevice.entries(memories)) {
            String name = entry.getFileName().toString();
            if (name.startsWith(PREFIX) && SaveDevice.missingDevice(entry).isEmpty()) {
                new SaveMove(memories.resolve(name.substring(PREFIX.length()))).deleteOther();
            }
        }
    }

    private Path other() {
        return entry.resolveSibling(PREFIX + entry.getFileName());
    }

    private void deleteOther() throws IOException {
        // If the user has moved the device's directory, both names can lead to the same saves.
        if (Files.isSymbolicLink(other())
                && Files.exists(other())
                && Files.exists(entry)
                && Files.isSameFile(other(), entry)) {
            Files.delete(other());
        }
        delete(other());
    }

    /** Deletes a directory, or a link and its directory. */
    static void delete(Path entry) throws IOException {
        if (Files.isSymbolicLink(entry) && Files.isDirectory(entry)) {
            Path target = entry.toRealPath();
            FileTree.delete(target);
            NativeFile.syncDirectory(target.getParent());
        }
        FileTree.delete(entry);
    }

    /** Returns the files in a VM's directory. Its worker could have created other things there. */
    static List<Path> files(Path directory) throws IOException {
        return SaveDevice.entries(directory).stream()
                .filter(file -> Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS))
                .toList();
    }

    static long bytes(Path directory) throws IOException {
        return files(directory).stream()
                .mapToLong(file -> file.toFile().length())
                .sum();
    }

    /**
     * Moves the saves. After a failure, they are still in one of the two places.
     *
     * @param target the VM's new directory; null for the data directory
     */
    void to(Path target, BooleanSupplier cancelled) throws IOException {
        deleteOther();
        Path parent = target == null ? entry.getParent() : target.getParent();
        long missing = FreeSpaceReserve.missing(parent, bytes(entry));
        if (missing > 0) {
            throw new IOException(parent + " needs " + ((missing >> 20) + 1) + " MiB more free space");
        }
        if (target != null && Files.exists(target, LinkOption.NOFOLLOW_LINKS)) {
            throw new IOException(target + " has other saves of that name. Move or delete that directory");
        }
        try {
            if (target == null) {
                Files.createDirectory(other());
            } else {
                // The link comes first, so that an incomplete copy is never taken for a VM's saves.
                Files.createSymbolicLink(other(), target);
                NativeFile.syncDirectory(entry.getParent());
                Files.createDirectory(target);
            }
            for (Path file : files(entry)) {
                copy(file, other().resolve(file.getFileName()), cancelled);
            }
            NativeFile.syncDirectory(other().toRealPath());
            NativeFile.syncDirectory(parent);
            DirectorySwap.exchange(other(), entry);
        } finally {
            NativeFile.syncDirectory(entry.getParent());
            deleteOther();
        }
    }

    private static void copy(Path from, Path to, BooleanSupplier cancelled) throws IOException {
        try (FileChannel source = FileChannel.open(from, StandardOpenOption.READ, LinkOption.NOFOLLOW_LINKS);
                FileChannel copy = FileChannel.open(to, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            for (long at = 0; at < source.size(); at += source.transferTo(at, STEP_BYTES, copy)) {
                if (cancelled.getAsBoolean()) {
                    throw new InterruptedIOException("the node is stopping");
                }
            }
            copy.force(true);
        }
    }
}
