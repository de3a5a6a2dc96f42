package dev.stardust.vm.actor;

import dev.stardust.chunk.arrival.DiskArrivals;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.file.Tool;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.ring.RingTier;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.DurableFolder;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.ManifestVolume;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.worker.DiskFiles;
import dev.stardust.vm.worker.FileTree;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * The named volumes of a host: {@code volumes/NAME} has the extent map of an empty disk and, over it, a delta file with all
 * that was written. A volume is there whole or not at all. Blocks; thread safe.
 */
final class HostVolumes {
    /** Their folder in the node's data. */
    private static final String EXTENTS = "extents";

    private static final String DELTA = "delta";

    /** Names that no volume has. */
    private static final String NEW = ".new-";

    private static final String GONE = ".gone-";
    private static final String REPLACED = ".replaced-";

    private static final long BYTES_PER_MIB = 1 << 20;

    /** Stands for a disk that is zero everywhere. */
    private static final ChunkId ZEROS = ChunkId.ZERO;

    /** A machine that is over lets go of its disks a moment later. */
    private static final long FREE_WITHIN_NS = TimeUnit.SECONDS.toNanos(10);

    private static final long FREE_POLL_NS = TimeUnit.MILLISECONDS.toNanos(50);

    private final Path folder;
    private final ChunkStore store;
    private final RingTier chunks;
    private final DiskArrivals arrivals;

    /**
     * Those in a folder.
     *
     * @param chunks where what volumes begin with is, if not with nothing
     * @param arrivals brings that to this host
     */
    HostVolumes(Path folder, ChunkStore store, RingTier chunks, DiskArrivals arrivals) {
        this.folder = folder;
        this.store = store;
        this.chunks = chunks;
        this.arrivals = arrivals;
    }

    /**
     * A volume as a disk, made and formatted if it is not there, once no machine has it that would be in the way.
     *
     * @throws IOException with a text for the user, also if it is smaller than is asked for
     */
    DiskFiles disk(VolumeMount volume) throws IOException {
        DiskLayers layers = free(volume);
        long sizeMib = ExtentMap.open(layers.extents(layers.ground())).sizeBytes() / BYTES_PER_MIB;
        if (volume.sizeMib() > sizeMib) {
            throw new IOException("volume " + volume.name() + " has " + sizeMib + " MiB, not " + volume.sizeMib()
                    + ": enlarge it by 'stardust volume resize'");
        }
        DiskFiles files = DiskFiles.of(layers, volume.serial(), volume.readOnly(), DiskLimit.NONE);
        return volume.replicated() == null ? files : files.withCopies();
    }

    /** Where a volume is, or would be. */
    Path folder(String volume) {
        return folder.resolve(volume);
    }

    /** Keeps machines that would be in the way from a volume, made if it is not there, until what is given is closed. */
    NativeFile hold(VolumeMount volume) throws IOException {
        NativeFile delta = NativeFile.openRead(free(volume).delta());
        if (volume.readOnly() ? delta.tryLockShared() : delta.tryLock()) {
            return delta;
        }
        delta.close();
        throw new IOException("volume " + volume.name() + " was taken by a VM meanwhile: try again");
    }

    private DiskLayers free(VolumeMount volume) throws IOException {
        awaitFree(volume, made(volume).resolve(DELTA));
        return layers(volume.name());
    }

    /**
     * Lets a volume begin anew with its content, and zeros behind that up to its size. After a crash it is the old or the new one.
     *
     * @param replace whether it may be there
     * @param ring takes the manifest of what has grown
     */
    void fill(VolumeMount volume, boolean replace, ChunkSink ring) throws IOException {
        VolumeMount whole = volume;
        if (volume.content() != null) {
            Manifest content = ManifestStore.read(ChunkId.ofHex(volume.content()), chunks);
            if (content.sizeBytes() < volume.sizeMib() * BYTES_PER_MIB) {
                whole = volume.now(ManifestStore.write(content.sized(volume.sizeMib() * BYTES_PER_MIB), ring)
                        .hex());
                ring.sync();
            }
        }
        synchronized (this) {
            Path files = folder.resolve(volume.name());
            if (!replace && Files.exists(files)) {
                throw new IOException("volume " + volume.name() + " was made by a VM meanwhile: choose another name");
            }
            make(whole, files);
            resume(volume.name());
        }
    }

    /** The layers of a volume that is there. */
    DiskLayers layers(String volume) throws IOException {
        Path files = folder.resolve(volume);
        return DiskLayers.of(files.resolve(EXTENTS), files.resolve(DELTA));
    }

    private synchronized Path made(VolumeMount volume) throws IOException {
        Path files = folder.resolve(volume.name());
        if (!Files.exists(files)) {
            make(volume, files);
        }
        // Also of one that is there: a node that was started anew has forgotten what was on its way.
        resume(volume.name());
        return files;
    }

    /** Makes a volume anew as that manifest, or as zeros without a file system. */
    synchronized void begin(String volume, ChunkId root, long sizeBytes) throws IOException {
        Path made = fresh(volume);
        if (root.isZero()) {
            zeros(made, sizeBytes).close();
        } else {
            lieOn(made, root);
        }
        putInPlace(volume, made, folder.resolve(volume));
        resume(volume);
    }

    private void make(VolumeMount volume, Path files) throws IOException {
        Path made = fresh(volume.name());
        if (volume.content() == null) {
            makeEmpty(volume, made);
        } else {
            lieOn(made, ChunkId.ofHex(volume.content()));
        }
        putInPlace(volume.name(), made, files);
    }

    private Path fresh(String volume) throws IOException {
        Path made = DurableFolder.create(folder).resolve(NEW + volume);
        FileTree.delete(made);
        return Files.createDirectory(made);
    }

    private void lieOn(Path made, ChunkId root) throws IOException {
        Manifest content = ManifestStore.read(root, chunks);
        ExtentMap.writeArriving(made.resolve(EXTENTS), content, root, store);
        DeltaVolume.open(made.resolve(DELTA), ManifestVolume.of(content, chunks), root)
                .close();
    }

    private DeltaVolume zeros(Path made, long sizeBytes) throws IOException {
        Manifest zeros = Manifest.builder(sizeBytes).build();
        ExtentMap.write(made.resolve(EXTENTS), zeros, ZEROS, store);
        return DeltaVolume.open(made.resolve(DELTA), ManifestVolume.of(zeros, store), ZEROS);
    }

    private void putInPlace(String volume, Path made, Path files) throws IOException {
        NativeFile.syncDirectory(made);
        if (Files.exists(files)) {
            release(files);
            Files.move(files, folder.resolve(REPLACED + volume), StandardCopyOption.ATOMIC_MOVE);
        }
        try {
            Files.move(made, files, StandardCopyOption.ATOMIC_MOVE);
            NativeFile.syncDirectory(folder);
        } finally {
            settle(volume);
        }
    }

    /** What has made way for another goes if that is there, and else takes its place again. */
    private void settle(String volume) throws IOException {
        Path replaced = folder.resolve(REPLACED + volume);
        if (Files.exists(folder.resolve(volume))) {
            discard(replaced, volume);
        } else if (Files.exists(replaced)) {
            Files.move(replaced, folder.resolve(volume), StandardCopyOption.ATOMIC_MOVE);
            NativeFile.syncDirectory(folder);
        }
    }

    private void release(Path files) {
        if (arrivals != null) {
            arrivals.release(files);
        }
    }

    /** Goes on to bring what a volume lacks that did not begin empty. */
    void resume(String volume) throws IOException {
        DiskLayers layers = layers(volume);
        for (int n = 0; n <= layers.ground(); n++) {
            if (Files.exists(layers.extents(n))) {
                ChunkId root = ExtentMap.open(layers.extents(n)).manifest();
                if (!root.isZero()) {
                    arrivals.add(layers.extents(n), root);
                }
            }
        }
    }

    private void makeEmpty(VolumeMount volume, Path made) throws IOException {
        int mib = volume.sizeMib() == 0 ? VolumeMount.DEFAULT_SIZE_MIB : volume.sizeMib();
        Path image = made.resolve("image");
        format(image, mib * BYTES_PER_MIB);
        try (DeltaVolume disk = zeros(made, mib * BYTES_PER_MIB)) {
            copy(image, disk);
            disk.flush();
        }
        Files.delete(image);
    }

    /** An ext4 with nothing in it, not even the folder of things that were lost: databases want theirs empty. */
    private static void format(Path image, long sizeBytes) throws IOException {
        try (NativeFile file = NativeFile.create(image)) {
            file.truncate(sizeBytes);
        }
        String purpose = "to format a volume";
        Tool.run(
                "e2fsprogs",
                purpose,
                List.of(
                        Tool.ofSystem("mkfs.ext4"),
                        "-q",
                        "-F",
                        "-m",
                        "0",
                        "-E",
                        "lazy_itable_init=1,lazy_journal_init=1,nodiscard,root_owner=0:0",
                        image.toString()));
        Tool.run(
                "e2fsprogs",
                purpose,
                List.of(Tool.ofSystem("debugfs"), "-w", "-R", "rmdir lost+found", image.toString()));
    }

    private static void copy(Path image, DeltaVolume disk) throws IOException {
        NativeBuffer block = new NativeBuffer(DeltaVolume.BLOCK_BYTES);
        try (NativeFile file = NativeFile.openRead(image)) {
            long end = file.size();
            for (long at = file.nextData(0); at < end; at = file.nextData(at)) {
                for (long hole = file.nextHole(at); at < hole; at += DeltaVolume.BLOCK_BYTES) {
                    file.read(at, block.address(), DeltaVolume.BLOCK_BYTES);
                    disk.writeBlock(at / DeltaVolume.BLOCK_BYTES, block.address());
                }
            }
        }
    }

    /** Waits for the locks of machines that are over. The kernel keeps them, so none outlives its process. */
    private static void awaitFree(VolumeMount volume, Path delta) throws IOException {
        long end = System.nanoTime() + FREE_WITHIN_NS;
        while (!isFree(delta, volume.readOnly())) {
            if (System.nanoTime() > end) {
                throw new IOException("volume " + volume.name() + " is in use by another machine of this host");
            }
            LockSupport.parkNanos(FREE_POLL_NS);
        }
    }

    private static boolean isFree(Path delta, boolean forReading) throws IOException {
        try (NativeFile file = NativeFile.openRead(delta)) {
            return forReading ? file.tryLockShared() : file.tryLock();
        }
    }

    /** Deletes a volume; one that is not there is deleted already. */
    synchronized void delete(String name) throws IOException {
        release(folder.resolve(name));
        discard(folder.resolve(name), name);
    }

    private void discard(Path files, String name) throws IOException {
        Path gone = folder.resolve(GONE + name);
        FileTree.delete(gone);
        if (Files.exists(files)) {
            Files.move(files, gone, StandardCopyOption.ATOMIC_MOVE);
            NativeFile.syncDirectory(folder);
            FileTree.delete(gone);
        }
    }

    /** Removes what a process has left that was killed while it made or deleted one. */
    synchronized void removeLeftovers() throws IOException {
        if (!Files.isDirectory(folder)) {
            return;
        }
        try (DirectoryStream<Path> replaced = Files.newDirectoryStream(folder, REPLACED + "*")) {
            for (Path each : replaced) {
                settle(each.getFileName().toString().substring(REPLACED.length()));
            }
        }
        try (DirectoryStream<Path> left = Files.newDirectoryStream(folder, "{" + NEW + "," + GONE + "}*")) {
            for (Path each : left) {
                FileTree.delete(each);
            }
        }
    }
}
