package dev.stardust.vm.boot;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ImageExporter;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.DiskFullException;
import dev.stardust.chunk.store.FreeSpaceReserve;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Keeps each image layer of a host in one plain file, which guests map and containers mount. A file is filled in
 * place, because a lazily started guest may already map it. A second name marks it as complete and synced, so a crash
 * leaves at worst a file that is filled again. Each VM lists the files that it uses in its own directory. Thread-safe;
 * methods block.
 */
public final class LayerFiles {
    private static final String DATA = ".layer";
    private static final String COMPLETE = ".complete";
    private static final String USED = "layers.used";
    /** A worker can write the list, so its length is not trusted. */
    private static final int MAX_LIST_BYTES = 16 << 10;

    private static final int CACHED_DISKS = 16;
    private static final int THREADS = Math.min(4, Runtime.getRuntime().availableProcessors());
    private static final Duration KEEP_UNUSED = Duration.ofHours(1);
    /** Orders reservations and removals. Garbage collection removes files without an instance. */
    private static final Object RESERVATIONS = new Object();

    /** The ids of files that are being written, each with the condition that ends the writing. */
    private static final Map<BooleanSupplier, List<String>> PINS = new ConcurrentHashMap<>();

    private final Path data;
    private final ChunkTier chunks;
    private final Map<ChunkId, LayerParts> known = new ConcurrentHashMap<>();
    private final Map<String, Object> filling = new ConcurrentHashMap<>();

    public LayerFiles(Path data, ChunkTier chunks) {
        this.data = data;
        this.chunks = chunks;
    }

    /** Returns the complete files of a disk's layers, lowest first. They stay until the VM releases them. */
    public List<Path> prepare(ChunkId disk, Path vmDirectory) throws IOException {
        LayerParts layers = parts(disk);
        reserve(layers, vmDirectory);
        fill(layers);
        return layers.parts().stream().skip(1).map(this::file).toList();
    }

    public LayerParts parts(ChunkId disk) throws IOException {
        LayerParts layers = known.get(disk);
        if (layers == null) {
            layers = LayerParts.read(disk, chunks);
            if (known.size() >= CACHED_DISKS) {
                known.clear();
            }
            known.put(disk, layers);
        }
        return layers;
    }

    public Path file(LayerParts.Part part) {
        return DataLayout.layerFiles(data).resolve(part.id() + DATA);
    }

    /** Returns the second name that the file has once it is complete. */
    public Path completeName(LayerParts.Part part) {
        return DataLayout.layerFiles(data).resolve(part.id() + COMPLETE);
    }

    public List<LayerParts.Part> incomplete(LayerParts layers) {
        return layers.parts().stream().filter(part -> !isComplete(part)).toList();
    }

    private boolean isComplete(LayerParts.Part part) {
        return Files.exists(completeName(part)) && Files.exists(file(part));
    }

    /** Returns whether the missing files fit. It removes old unused files, and all unused ones if space is short. */
    public boolean ensureSpace(LayerParts layers) throws IOException {
        List<LayerParts.Part> missing = incomplete(layers);
        if (missing.isEmpty()) {
            return true;
        }
        long bytes = 0;
        for (LayerParts.Part part : missing) {
            bytes += Math.max(0, part.extents().dataBytes() - dataBytes(file(part)));
        }
        Path directory = Files.createDirectories(DataLayout.layerFiles(data));
        boolean scarce = DataLayout.isEncrypted(data) || FreeSpaceReserve.missing(directory, bytes) > 0;
        removeUnused(data, scarce ? Instant.MAX : Instant.now().minus(KEEP_UNUSED), ids(layers));
        return FreeSpaceReserve.missing(directory, bytes) == 0;
    }

    /** Protects the files from removal, and creates the missing ones without content. */
    public void reserve(LayerParts layers, Path vmDirectory) throws IOException {
        synchronized (RESERVATIONS) {
            Files.write(
                    Files.createDirectories(vmDirectory).resolve(USED),
                    ids(layers),
                    StandardOpenOption.CREATE,
                    StandardOpenOption.TRUNCATE_EXISTING,
                    LinkOption.NOFOLLOW_LINKS);
            if (!ensureSpace(layers)) {
                throw new DiskFullException(DataLayout.layerFiles(data));
            }
            for (LayerParts.Part part : incomplete(layers)) {
                boolean exists = Files.exists(file(part));
                if (!exists) {
                    Files.deleteIfExists(completeName(part));
                }
                try (NativeFile file = exists ? NativeFile.openWrite(file(part)) : NativeFile.create(file(part))) {
                    file.truncate(part.extents().sizeBytes());
                }
            }
            for (LayerParts.Part part : layers.parts()) {
                Files.setLastModifiedTime(file(part), FileTime.from(Instant.now()));
            }
        }
    }

    /** Ends the reservation of a VM that has no machine. */
    public void release(Path vmDirectory) throws IOException {
        Files.deleteIfExists(vmDirectory.resolve(USED));
    }

    /** Returns whether the files take RAM even while nothing maps them. */
    public boolean areInMemory() {
        return DataLayout.isEncrypted(data);
    }

    /** Keeps files while they are written, whatever VMs list. Otherwise a new, empty file could be marked complete. */
    public void pinUntil(LayerParts layers, BooleanSupplier finished) {
        PINS.put(finished, ids(layers));
    }

    private static List<String> ids(LayerParts layers) {
        return Stream.concat(Stream.of(layers.id()), layers.parts().stream().map(LayerParts.Part::id))
                .toList();
    }

    /** Completes reserved files. */
    public void fill(LayerParts layers) throws IOException {
        for (LayerParts.Part part : incomplete(layers)) {
            AtomicBoolean finished = new AtomicBoolean();
            pinUntil(layers, finished::get);
            try {
                synchronized (filling.computeIfAbsent(part.id(), id -> new Object())) {
                    if (!isComplete(part)) {
                        write(part);
                    }
                }
            } finally {
                finished.set(true);
                filling.remove(part.id());
            }
        }
    }

    private void write(LayerParts.Part part) throws IOException {
        Manifest extents = part.extents();
        chunks.await(IntStream.range(0, extents.count()).mapToObj(extents::id).collect(Collectors.toSet()));
        try (NativeFile file = NativeFile.openWrite(file(part))) {
            new ImageExporter(chunks, THREADS).export(extents, file, Progress.NONE);
            file.sync();
            Files.createLink(completeName(part), file(part));
        } catch (FileAlreadyExistsException e) {
            // Lazy loading has completed the file meanwhile.
        }
    }

    /** Removes the files that no VM or container of a host uses, and returns their size. */
    public static long removeUnused(Path data) throws IOException {
        return removeUnused(data, Instant.MAX, List.of());
    }

    private static long removeUnused(Path data, Instant lastUsedBefore, List<String> needed) throws IOException {
        synchronized (RESERVATIONS) {
            Set<String> used = usedIds(data);
            used.addAll(needed);
            PINS.keySet().removeIf(BooleanSupplier::getAsBoolean);
            PINS.values().forEach(used::addAll);
            long bytes = 0;
            for (Path file : list(DataLayout.layerFiles(data))) {
                String id = file.getFileName().toString().split("\\.", 2)[0];
                if (!used.contains(id)
                        && Files.getLastModifiedTime(file).toInstant().isBefore(lastUsedBefore)) {
                    bytes += dataBytes(file);
                    Files.delete(file);
                }
            }
            return bytes;
        }
    }

    private static Set<String> usedIds(Path data) throws IOException {
        Set<String> used = new HashSet<>();
        for (Path vm : list(DataLayout.vms(data))) {
            if (Files.isRegularFile(vm.resolve(USED))) {
                try (InputStream in = Files.newInputStream(vm.resolve(USED))) {
                    new String(in.readNBytes(MAX_LIST_BYTES), StandardCharsets.US_ASCII)
                            .lines()
                            .forEach(used::add);
                } catch (NoSuchFileException e) {
                    // The VM has just been removed.
                }
            }
        }
        return used;
    }

    /** Returns the size of all files, without holes. */
    public long storedBytes() throws IOException {
        long bytes = 0;
        for (Path file : list(DataLayout.layerFiles(data))) {
            bytes += dataBytes(file);
        }
        return bytes;
    }

    private static long dataBytes(Path file) throws IOException {
        if (!file.toString().endsWith(DATA)) {
            return 0;
        }
        try (NativeFile open = NativeFile.openRead(file)) {
            return open.dataBytes();
        } catch (NoSuchFileException e) {
            return 0;
        }
    }

    private static List<Path> list(Path directory) throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            return files.sorted().toList();
        } catch (NoSuchFileException e) {
            return List.of();
        }
    }
}
