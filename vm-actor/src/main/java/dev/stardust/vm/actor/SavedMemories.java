package dev.stardust.vm.actor;

import dev.stardust.chunk.arrival.ArrivingFile;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.ring.RingTier;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.vm.catalog.BaseEntry;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.spec.Hypervisor;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * Fetches the saved memory and device state that VMs resume from. Each saved memory is cached as one file, which all
 * its clones on this host map.
 */
final class SavedMemories {
    /** The state must fit in one frame of the worker protocol. */
    private static final long MAX_STATE_BYTES = 15 << 20;

    private static final String SUFFIX = ".mem";
    private static final int MAX_UNUSED = 8;

    private final Path folder;
    private final RingTier chunks;

    private final LazyMemories lazy;

    SavedMemories(Path folder, RingTier chunks, LazyMemories lazy) {
        this.folder = folder;
        this.chunks = chunks;
        this.lazy = lazy;
    }

    /** Returns the path of the saved memory's file, which may not exist. */
    Path file(ResolvedSpec spec) {
        return folder.resolve(spec.memory() + SUFFIX);
    }

    /** Returns the path of the complete memory file, and fetches it first if necessary. */
    String memory(ResolvedSpec spec) throws IOException {
        if (spec.memory() == null) {
            return null;
        }

        return whole(spec);
    }

    private synchronized String whole(ResolvedSpec spec) throws IOException {
        Path file = file(spec);
        if (Files.exists(file)) {
            Files.setLastModifiedTime(file, FileTime.from(Instant.now()));
        } else {
            Files.createDirectories(folder);
            chunks.copy(ChunkId.ofHex(spec.memory()), file);
        }
        return file.toString();
    }

    /** Like {@link #memory}, but may return a file that is filled while the VM runs. See {@link LazyMemories#begin}. */
    String lazyMemory(ResolvedSpec spec, Path vm, boolean alone) throws IOException {
        Path file = file(spec);
        if (!Files.exists(file)) {
            Files.createDirectories(folder);
            if (lazy.begin(ChunkId.ofHex(spec.memory()), file, vm, alone)) {
                return LazyMemories.arriving(file).toString();
            }
        }
        return memory(spec);
    }

    /** Completes when lazy loading of the saved memory has finished. */
    CompletableFuture<Void> arrived(ResolvedSpec spec) {
        return lazy.arrived(file(spec));
    }

    /**
     * Fails if lazy loading stopped early for the VM in that directory, so that missing pages are not saved as zeros.
     */
    void requireWhole(ResolvedSpec spec, Path vm) {
        if (Files.exists(ArrivingFile.wanted(vm)) && !Files.exists(file(spec))) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "part of the memory of VM " + spec.name()
                            + " could not be fetched from other hosts. Check the log of its node, and restart that node");
        }
    }

    /** Resumes lazy loading for a VM that kept running while its node was down. */
    void resume(ResolvedSpec spec, Path vm) throws IOException {
        if (spec.memory() != null) {
            lazy.resume(ChunkId.ofHex(spec.memory()), file(spec), vm);
        }
    }

    /** Deletes partly loaded memory files, except those in {@code running}. Call it before any VM starts. */
    void removeLeftovers(Set<String> running) throws IOException {
        for (Path file : files(SUFFIX + ArrivingFile.END)) {
            if (!running.contains(id(file))) {
                ArrivingFile.delete(file);
            }
        }
    }

    private static String id(Path file) {
        return file.getFileName().toString().split("\\.", 2)[0];
    }

    private List<Path> files(String end) throws IOException {
        List<Path> files = new ArrayList<>();
        if (Files.isDirectory(folder)) {
            try (DirectoryStream<Path> all = Files.newDirectoryStream(folder, "*" + end)) {
                all.forEach(files::add);
            }
        }
        return files;
    }

    /**
     * Deletes the memory files that no VM on this host uses, except the most recent ones. They are fetched again on
     * demand.
     *
     * @param vms supplies the memories in use; called only if there are many files
     */
    synchronized void evict(Needed vms) throws IOException {
        List<Path> files = files(SUFFIX);
        if (files.size() <= MAX_UNUSED) {
            return;
        }
        Set<String> needed = vms.memories();
        files.removeIf(file -> needed.contains(id(file)));
        Map<Path, FileTime> used = new HashMap<>();
        for (Path file : files) {
            used.put(file, Files.getLastModifiedTime(file));
        }
        files.sort(Comparator.comparing(used::get));
        for (Path old : files.subList(0, Math.max(0, files.size() - MAX_UNUSED))) {
            ArrivingFile.delete(LazyMemories.arriving(old));
            Files.deleteIfExists(old);
        }
    }

    /** Supplies the ids of the saved memories that VMs on this host use. */
    @FunctionalInterface
    interface Needed {
        /** Reads the ids from the VM records. */
        Set<String> memories() throws IOException;
    }

    /** See {@link BaseEntry#state}. */
    MachineState state(ResolvedSpec spec) throws IOException {
        ChunkId id = ChunkId.ofHex(spec.state());
        return new MachineState(spec.hypervisor() == Hypervisor.QEMU ? whole(chunks.whole(id)) : chunks.fetch(id));
    }

    private byte[] whole(Manifest manifest) throws IOException {
        if (manifest.sizeBytes() > MAX_STATE_BYTES) {
            throw new IOException("the saved device state has " + manifest.sizeBytes() + " bytes, but the limit is "
                    + MAX_STATE_BYTES);
        }
        byte[] bytes = new byte[(int) manifest.sizeBytes()];
        for (int i = 0; i < manifest.count(); i++) {
            byte[] chunk = chunks.fetch(manifest.id(i));
            System.arraycopy(chunk, 0, bytes, (int) manifest.offset(i), chunk.length);
        }
        return bytes;
    }
}
