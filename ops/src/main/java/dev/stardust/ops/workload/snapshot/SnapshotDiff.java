package dev.stardust.ops.workload.snapshot;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.BadArchiveException;
import dev.stardust.chunk.format.ExtFiles.Stamp;
import dev.stardust.chunk.format.LayeredDisk;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestFiles;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.PatchedManifest;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.DiskFullException;
import dev.stardust.chunk.store.FreeSpaceReserve;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.FileTask;
import dev.stardust.ops.api.JobTracker;
import dev.stardust.ops.api.JobTracker.Limit;
import dev.stardust.ops.api.input.TempDirectory;
import dev.stardust.ops.resource.Snapshots.Diff;
import dev.stardust.ops.resource.Snapshots.FileDiff;
import dev.stardust.ops.resource.Snapshots.PartDiff;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.boot.DiskContents;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Compares a snapshot with another snapshot or with its VM's current disks. */
public record SnapshotDiff(
        Settings settings,
        Supplier<StateCache> stateCache,
        Supplier<SnapshotCoordinator> snapshots,
        Supplier<ChunkNode> chunkNode,
        JobTracker jobs) {
    private static final int MAX_FILES = 10_000;
    private static final String MEMORY = "memory";

    public CompletionStage<Diff> diff(String snapshot, String other) {
        SnapshotCoordinator snapshots = this.snapshots.get();
        return stateCache.get().current().thenCompose(state -> {
            SnapshotEntry before = SnapshotCoordinator.find(state, snapshot);
            String vm = before.spec().name();
            if (other == null && state.vms().containsKey(vm) && !before.hasOwner(state)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "cannot compare snapshot " + snapshot + " with its VM: it belongs to an earlier VM named " + vm
                                + ". To compare it with the present VM, run 'stardust snapshot create " + vm
                                + "' and name both snapshots");
            }
            CompletionStage<Map<String, String>> later = other != null
                    ? CompletableFuture.completedStage(savedManifests(SnapshotCoordinator.find(state, other)))
                    : snapshots
                            .keep(state, vm, new SnapshotOptions(before.spec().linux() != null, true, 0))
                            .thenApply(now -> manifests(now.spec()));
            return later.thenCompose(
                    after -> jobs.run(Limit.DIFF, () -> FileTask.done(() -> compare(savedManifests(before), after))));
        });
    }

    private static Map<String, String> savedManifests(SnapshotEntry snapshot) {
        Map<String, String> parts = manifests(snapshot.spec());
        parts.keySet().removeIf(name -> snapshot.part() != null && !name.equals(MEMORY));
        return parts;
    }

    /** Returns the manifests by display name. Volumes are named by mount path, which is the same in a VM's clones. */
    private static Map<String, String> manifests(ResolvedSpec vm) {
        Map<String, String> parts = new TreeMap<>();
        vm.disks().forEach(disk -> parts.put("disk-" + parts.size(), disk.manifest()));
        vm.extras().volumes().forEach(volume -> parts.put("volume at " + volume.path(), volume.content()));
        parts.put(MEMORY, vm.memory());
        parts.values().removeIf(Objects::isNull);
        return parts;
    }

    private Diff compare(Map<String, String> before, Map<String, String> after) throws IOException {
        ChunkTier ring = chunkNode.get().tier();
        List<PartDiff> parts = new ArrayList<>();
        for (String name : keysOfBoth(before, after)) {
            if (before.containsKey(name) && after.containsKey(name)) {
                parts.add(part(name, ChunkId.ofHex(before.get(name)), ChunkId.ofHex(after.get(name)), ring));
            } else if (!name.equals(MEMORY)) {
                parts.add(new PartDiff(
                        name, 0, List.of(), List.of("not compared: it exists in only one of the two states")));
            }
        }
        return new Diff(parts);
    }

    private PartDiff part(String name, ChunkId before, ChunkId after, ChunkTier ring) throws IOException {
        PatchedManifest was = read(name, before, ring);
        PatchedManifest is = read(name, after, ring);
        long bytes = Math.max(is.bytesOtherThan(was), was.bytesOtherThan(is));
        Set<String> notes = new TreeSet<>();
        List<FileDiff> files = List.of();
        if (!name.equals(MEMORY) && !before.equals(after)) {
            try {
                files = changed(files(before, ring, notes), files(after, ring, notes));
            } catch (BadArchiveException e) {
                notes.add("its files are not compared: " + e.getMessage());
            }
        }
        if (files.size() > MAX_FILES) {
            notes.add((files.size() - MAX_FILES) + " more files have changed");
        }
        return new PartDiff(name, bytes, files.stream().limit(MAX_FILES).toList(), List.copyOf(notes));
    }

    private static PatchedManifest read(String name, ChunkId root, ChunkTier ring) throws IOException {
        return name.equals(MEMORY)
                ? PatchedManifest.read(root, ring)
                : PatchedManifest.of(ManifestStore.read(root, ring));
    }

    private Map<String, Stamp> files(ChunkId root, ChunkTier ring, Set<String> notes) throws IOException {
        try (TempDirectory work = TempDirectory.create(settings)) {
            Manifest manifest = ManifestStore.read(root, ring);
            Optional<LayeredDisk> layered = LayeredDisk.open(manifest, ring);
            if (layered.isPresent()) {
                return layered.get().stamps(work.path());
            }
            if (FreeSpaceReserve.missing(work.path(), manifest.dataBytes()) > 0) {
                throw new DiskFullException(work.path());
            }
            Path disk = work.path().resolve("disk");
            ManifestFiles.copy(ring, root, disk);
            return DiskContents.files(disk, work.path(), notes::add);
        }
    }

    private static List<FileDiff> changed(Map<String, Stamp> before, Map<String, Stamp> after) {
        return keysOfBoth(before, after).stream()
                .filter(path -> !Objects.equals(before.get(path), after.get(path)))
                .map(path -> new FileDiff(path, size(before.get(path)), size(after.get(path))))
                .toList();
    }

    private static Long size(Stamp file) {
        return file == null ? null : file.sizeBytes();
    }

    private static Set<String> keysOfBoth(Map<String, ?> one, Map<String, ?> other) {
        Set<String> keys = new TreeSet<>(one.keySet());
        keys.addAll(other.keySet());
        return keys;
    }
}
