package dev.stardust.vm.worker.client;

import dev.stardust.chunk.store.NativeFile;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.worker.mirror.CopyPaths;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Limits each shared worker to the directories of its own VMs. The rules of a running worker cannot change, so it
 * starts with access to a set of empty directories. One of them {@linkplain DirectorySwap becomes} a VM's directory for
 * as long as the worker has that VM.
 *
 * <p>A placeholder is named after its inode. While it serves a VM, the VM's former directory has that name, so the
 * directories are the only state.
 *
 * <p>A spare worker has placeholders for one VM and its volumes, and keeps them until it exits. Thread-safe; methods
 * block.
 */
final class Placeholders {
    private static final Logger LOG = LoggerFactory.getLogger(Placeholders.class);

    /** Each VM that moves to a dedicated worker while it runs uses up a placeholder. */
    private static final int EXTRA = 10;

    /** The most volumes of a VM in a spare worker. */
    static final int SPARE_VOLUMES = 8;

    private static final int VM_LOCKS = 256;

    private final Path root;
    private final Path vms;
    private final Set<Path> inSwap = new HashSet<>();
    private final Object[] vmLocks =
            Stream.generate(Object::new).limit(VM_LOCKS).toArray();
    private final ReadWriteLock deletion = new ReentrantReadWriteLock();

    Placeholders(Path data) {
        root = DataLayout.placeholders(data);
        vms = DataLayout.vms(data);
    }

    /** Creates and returns the placeholders of a worker for up to {@code capacity} VMs. */
    List<Path> create(String worker, int capacity) throws IOException {
        Path directory = Files.createDirectories(root.resolve(worker));
        List<Path> all = new ArrayList<>();
        for (int i = 0; i < capacity + EXTRA; i++) {
            Path created = Files.createDirectory(directory.resolve("new"));
            all.add(Files.move(created, directory.resolve(inode(created))));
        }
        return all;
    }

    /** The placeholders of a spare worker. */
    record OfSpare(Path directory) {
        Path vm() {
            return directory.resolve("vm");
        }

        List<Path> writable() {
            return volumes("writable-");
        }

        List<Path> readOnly() {
            return volumes("read-only-");
        }

        private List<Path> volumes(String prefix) {
            return IntStream.range(0, SPARE_VOLUMES)
                    .mapToObj(i -> directory.resolve(prefix + i))
                    .toList();
        }
    }

    /** Creates and returns the placeholders of a spare worker. */
    OfSpare createForSpare(String worker) throws IOException {
        OfSpare spare = new OfSpare(root.resolve(worker));
        for (List<Path> paths : List.of(List.of(spare.vm()), spare.writable(), spare.readOnly())) {
            for (Path path : paths) {
                Files.createDirectories(path);
            }
        }
        return spare;
    }

    /**
     * Gives a spare worker access to a VM's directory and volumes, and deletes its other placeholders. Fails if a
     * machine or a command uses one of the volumes. Does nothing if the worker has no sandbox.
     *
     * @param volumes whether each volume's directory is writable
     */
    void grantToSpare(String worker, String vm, Map<String, Boolean> volumes) throws IOException {
        OfSpare spare = new OfSpare(root.resolve(worker));
        Path directory = vms.resolve(vm);
        exclusively(directory, () -> {
            if (!Files.isDirectory(spare.directory())) {
                return;
            }
            Iterator<Path> writable = spare.writable().iterator();
            Iterator<Path> readOnly = spare.readOnly().iterator();
            for (Map.Entry<String, Boolean> volume : volumes.entrySet()) {
                swapVolume((volume.getValue() ? writable : readOnly).next(), Path.of(volume.getKey()));
            }
            DirectorySwap.swap(spare.vm(), Files.createDirectories(directory));
            FileTree.delete(spare.directory());
        });
    }

    /** The volume's lock keeps commands such as a snapshot from replacing its files during the swap. */
    private static void swapVolume(Path placeholder, Path volume) throws IOException {
        CopyPaths files = CopyPaths.in(volume);
        try (NativeFile delta = NativeFile.openRead(files.delta())) {
            // The node has the lock of a standby copy, but writes to it through another directory.
            if (!files.isIncoming() && !delta.tryLock()) {
                throw new IOException("volume " + volume.getFileName() + " is in use");
            }
            DirectorySwap.swap(placeholder, volume);
        }
    }

    /** Gives a worker access to the directory of a VM that is not running. Does nothing if the worker has no sandbox. */
    void grant(String worker, Path vm) throws IOException {
        Path directory = root.resolve(worker);
        exclusively(vm, () -> {
            revoke(vm, null);
            if (Files.isDirectory(directory) && vms.equals(vm.getParent())) {
                Path placeholder = reserve(directory);
                try {
                    DirectorySwap.swap(placeholder, Files.createDirectories(vm));
                } finally {
                    setInSwap(placeholder, false);
                }
            }
        });
    }

    private synchronized Path reserve(Path directory) throws IOException {
        for (Path name : DirectorySwap.names(directory)) {
            Path placeholder = directory.resolve(name);
            if (!inSwap.contains(placeholder) && inode(placeholder).equals(name.toString())) {
                inSwap.add(placeholder);
                return placeholder;
            }
        }
        throw new Exhausted();
    }

    private synchronized void setInSwap(Path placeholder, boolean is) {
        if (is) {
            inSwap.add(placeholder);
        } else {
            inSwap.remove(placeholder);
        }
    }

    /**
     * Ends the access of a shared worker, if there is one, to the directory of a VM that is not running.
     *
     * @param last the worker that has run the VM, or null. The placeholder of any other worker is not used again,
     *     because a dedicated worker may have access to it
     */
    void revoke(Path vm, String last) throws IOException {
        exclusively(vm, () -> {
            if (Files.isDirectory(root) && Files.isDirectory(vm, LinkOption.NOFOLLOW_LINKS)) {
                String inode = inode(vm);
                for (Path worker : DirectorySwap.names(root)) {
                    Path place = root.resolve(worker).resolve(inode);
                    if (Files.isDirectory(place)) {
                        swapBack(place, vm, worker.toString().equals(last));
                        return;
                    }
                }
            }
        });
    }

    private void swapBack(Path place, Path vm, boolean reuse) throws IOException {
        setInSwap(place, true);
        try {
            DirectorySwap.swap(place, vm);
            if (!reuse) {
                Files.delete(place);
            }
        } finally {
            setInSwap(place, false);
        }
    }

    /** Two swaps of one directory would delete its files, and so would the deletion of a placeholder during a swap. */
    private void exclusively(Path vm, Change change) throws IOException {
        deletion.readLock().lock();
        try {
            synchronized (vmLocks[Math.floorMod(vm.hashCode(), vmLocks.length)]) {
                change.run();
            }
        } finally {
            deletion.readLock().unlock();
        }
    }

    /** A change of directories. */
    @FunctionalInterface
    interface Change {
        void run() throws IOException;
    }

    /** Deletes the placeholders of all workers but these. */
    void keepOnly(Set<String> workers) throws IOException {
        for (Path worker : Files.isDirectory(root) ? DirectorySwap.names(root) : List.<Path>of()) {
            if (!workers.contains(worker.toString())) {
                delete(worker.toString());
            }
        }
    }

    /** Deletes the links that an interrupted swap has left in a worker's placeholders. */
    void clear(String worker) throws IOException {
        Path directory = root.resolve(worker);
        for (Path name : Files.isDirectory(directory) ? DirectorySwap.names(directory) : List.<Path>of()) {
            DirectorySwap.clear(directory.resolve(name));
        }
    }

    /** Deletes the placeholders of a worker that has exited. */
    void delete(String worker) {
        deletion.writeLock().lock();
        try {
            FileTree.delete(root.resolve(worker));
        } catch (IOException e) {
            LOG.warn("cannot remove {}: {}", root.resolve(worker), e.getMessage());
        } finally {
            deletion.writeLock().unlock();
        }
    }

    private static String inode(Path directory) throws IOException {
        return Files.getAttribute(directory, "unix:ino").toString();
    }

    /** All placeholders of a worker are in use, or have been deleted with their VMs. */
    static final class Exhausted extends IOException {
        private static final long serialVersionUID = 1;
    }
}
