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

/** What clones begin with: the RAM of their bases, a file each that all of them map, and states. */
final class VmBases {
    /** Fits a frame of the worker's protocol. */
    private static final long MAX_STATE_BYTES = 15 << 20;

    private static final String END = ".mem";
    private static final int MOST_UNUSED = 8;

    private final Path folder;
    private final RingTier chunks;

    private final LazyMemories lazy;

    VmBases(Path folder, RingTier chunks, LazyMemories lazy) {
        this.folder = folder;
        this.chunks = chunks;
        this.lazy = lazy;
    }

    /** Where the RAM of a VM's base is, if it is here. */
    Path file(ResolvedSpec spec) {
        return folder.resolve(spec.memory() + END);
    }

    /** The file with all the RAM of a VM's base, made when it is not there; null if it has none. */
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

    /** As {@link #memory}, or a file that is filled while the VM with that folder runs; see {@link LazyMemories#begin}. */
    String memoryAtOnce(ResolvedSpec spec, Path vm, boolean alone) throws IOException {
        Path file = file(spec);
        if (!Files.exists(file)) {
            Files.createDirectories(folder);
            if (lazy.begin(ChunkId.ofHex(spec.memory()), file, vm, alone)) {
                return LazyMemories.arriving(file).toString();
            }
        }
        return memory(spec);
    }

    /** Completes when all the memory is here that a VM went on from. */
    CompletableFuture<Void> arrived(ResolvedSpec spec) {
        return lazy.arrived(file(spec));
    }

    /** Refuses to take the holes of a file that nobody fills for the memory of the VM with that folder. */
    void requireWhole(ResolvedSpec spec, Path vm) {
        if (Files.exists(ArrivingFile.wanted(vm)) && !Files.exists(file(spec))) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "a part of the memory of VM " + spec.name()
                            + " has not come: see its node's log, and restart that node");
        }
    }

    /** Goes on to bring the memory of a VM that has run on without its node. */
    void resume(ResolvedSpec spec, Path vm) throws IOException {
        if (spec.memory() != null) {
            lazy.resume(ChunkId.ofHex(spec.memory()), file(spec), vm);
        }
    }

    /** Deletes what was arriving for none of these memories; before any VM starts. */
    void removeLeftovers(Set<String> running) throws IOException {
        for (Path file : files(END + ArrivingFile.END)) {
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
     * Deletes what no VM here goes on from, but for what was used last: it is made again when it is wanted.
     *
     * @param vms those of this host; asked for only if there is much
     */
    synchronized void tidy(Needed vms) throws IOException {
        List<Path> files = files(END);
        if (files.size() <= MOST_UNUSED) {
            return;
        }
        Set<String> needed = vms.memories();
        files.removeIf(file -> needed.contains(id(file)));
        Map<Path, FileTime> used = new HashMap<>();
        for (Path file : files) {
            used.put(file, Files.getLastModifiedTime(file));
        }
        files.sort(Comparator.comparing(used::get));
        for (Path old : files.subList(0, Math.max(0, files.size() - MOST_UNUSED))) {
            ArrivingFile.delete(LazyMemories.arriving(old));
            Files.deleteIfExists(old);
        }
    }

    /** Tells the ids of memories that VMs of this host have. */
    @FunctionalInterface
    interface Needed {
        /** Reads what is kept of the VMs. */
        Set<String> memories() throws IOException;
    }

    /** See {@link BaseEntry#state}. */
    MachineState state(ResolvedSpec spec) throws IOException {
        ChunkId id = ChunkId.ofHex(spec.state());
        return new MachineState(spec.hypervisor() == Hypervisor.QEMU ? whole(chunks.whole(id)) : chunks.fetch(id));
    }

    private byte[] whole(Manifest manifest) throws IOException {
        if (manifest.sizeBytes() > MAX_STATE_BYTES) {
            throw new IOException(
                    "the base's state has " + manifest.sizeBytes() + " bytes, a worker takes " + MAX_STATE_BYTES);
        }
        byte[] bytes = new byte[(int) manifest.sizeBytes()];
        for (int i = 0; i < manifest.count(); i++) {
            byte[] chunk = chunks.fetch(manifest.id(i));
            System.arraycopy(chunk, 0, bytes, (int) manifest.offset(i), chunk.length);
        }
        return bytes;
    }
}
