package dev.stardust.vm.machine;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ManifestFiles;
import dev.stardust.chunk.manifest.PageRuns;
import dev.stardust.chunk.manifest.PatchedManifest;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.volume.lazy.LazyFile;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SavedState;
import dev.stardust.vm.state.StoredState;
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
import java.util.concurrent.CompletionStage;

/**
 * Fetches the saved memory and device state that VMs resume from. Each saved memory is cached as one file, which all
 * its clones on this host map.
 */
public final class SavedMemories {
    private static final String SUFFIX = ".mem";
    private static final int MAX_UNUSED = 8;

    private final Path directory;
    private final ChunkTier chunks;

    private final LazyMemoryLoader lazy;

    /** A lock of its own, so that the deletion of a VM does not wait for a download. */
    private final Object fetching = new Object();

    public SavedMemories(Path directory, ChunkTier chunks, LazyMemoryLoader lazy) {
        this.directory = directory;
        this.chunks = chunks;
        this.lazy = lazy;
    }

    LazyMemoryLoader loader() {
        return lazy;
    }

    /** Returns the path of the saved memory's file, which may not exist. */
    public Path file(SavedState saved) {
        return directory.resolve(saved.memory() + SUFFIX);
    }

    /** Returns the path of the complete memory file, and fetches it first if necessary. */
    public String memory(SavedState saved) throws IOException {
        Path file = file(saved);
        synchronized (fetching) {
            if (!markUsed(file)) {
                Files.createDirectories(directory);
                ManifestFiles.copy(chunks, PatchedManifest.read(ChunkId.ofHex(saved.memory()), chunks), file);
            }
        }
        return file.toString();
    }

    /** Returns false if the file does not exist. */
    private synchronized boolean markUsed(Path file) throws IOException {
        boolean exists = Files.exists(file);
        if (exists) {
            Files.setLastModifiedTime(file, FileTime.from(Instant.now()));
        }
        return exists;
    }

    /**
     * Like {@link #memory}, but may return a file that is filled while the VM runs. See {@link LazyMemoryLoader#begin}.
     */
    public String lazyMemory(SavedState saved, Path vm, boolean alone) throws IOException {
        Path file = file(saved);
        if (!Files.exists(file)) {
            Files.createDirectories(directory);
            if (lazy.begin(ChunkId.ofHex(saved.memory()), file, vm, alone)) {
                return LazyMemoryLoader.arriving(file).toString();
            }
        }
        return memory(saved);
    }

    /** Completes when lazy loading of the saved memory has finished. */
    public CompletableFuture<Void> arrived(SavedState saved) {
        return lazy.arrived(file(saved));
    }

    /** Returns whether the VM in that directory was started on lazily loaded memory. */
    public static boolean isLazy(Path vm) {
        return Files.exists(LazyFile.wanted(vm));
    }

    /** See {@link LazyMemoryLoader#release}. */
    public void release(Path vm) throws IOException {
        lazy.release(vm);
    }

    /**
     * Completes when all memory of the VM in directory {@code vm} is on this host. Fails if lazy loading stopped early,
     * so that missing pages are not saved as zeros.
     */
    public CompletionStage<Void> awaitComplete(ResolvedSpec spec, Path vm) {
        return SavedState.of(spec)
                .map(saved -> arrived(saved).thenRun(() -> requireComplete(spec.name(), saved, vm)))
                .orElseGet(() -> CompletableFuture.completedFuture(null));
    }

    private void requireComplete(String name, SavedState saved, Path vm) {
        if (isLazy(vm) && !Files.exists(file(saved))) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "part of the memory of VM " + name + " could not be fetched from other hosts."
                            + " Check the log of its node, and restart that node");
        }
    }

    /** Resumes lazy loading for a VM that kept running while its node was down. */
    public void resume(SavedState saved, Path vm) throws IOException {
        lazy.resume(ChunkId.ofHex(saved.memory()), file(saved), vm);
    }

    /** Deletes partly loaded memory files, except those in {@code running}. Call it before any VM starts. */
    public void removeLeftovers(Set<String> running) throws IOException {
        for (Path file : files(SUFFIX + LazyFile.END)) {
            if (!running.contains(id(file))) {
                LazyFile.delete(file);
            }
        }
        for (Path file : files(SUFFIX)) {
            // An older version that was asked to restore patched memory has written it without applying the patches.
            if (Files.size(file) % PageRuns.PAGE_BYTES != 0) {
                Files.delete(file);
            }
        }
    }

    private static String id(Path file) {
        return file.getFileName().toString().split("\\.", 2)[0];
    }

    private List<Path> files(String end) throws IOException {
        List<Path> files = new ArrayList<>();
        if (Files.isDirectory(directory)) {
            try (DirectoryStream<Path> all = Files.newDirectoryStream(directory, "*" + end)) {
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
    public synchronized void evict(Needed vms) throws IOException {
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
            LazyFile.delete(LazyMemoryLoader.arriving(old));
            Files.deleteIfExists(old);
        }
    }

    /** Supplies the ids of the saved memories that VMs on this host use. */
    @FunctionalInterface
    public interface Needed {
        /** Reads the ids from the VM records. */
        Set<String> memories() throws IOException;
    }

    /** Fetches the vCPU and device state. */
    public MachineState state(SavedState saved, Hypervisor savedBy) throws IOException {
        return new MachineState(StoredState.of(saved.deviceState(), savedBy).read(chunks));
    }
}
