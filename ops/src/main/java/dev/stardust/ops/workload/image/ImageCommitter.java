package dev.stardust.ops.workload.image;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.BadArchiveException;
import dev.stardust.chunk.format.BuildStep;
import dev.stardust.chunk.format.ImageMetadata;
import dev.stardust.chunk.format.LayerCommit;
import dev.stardust.chunk.format.LayeredDisk;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.ChunkLocation;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.FileTask;
import dev.stardust.ops.api.JobTracker;
import dev.stardust.ops.api.JobTracker.Limit;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.api.input.TempDirectory;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.spec.GuestSetup;
import dev.stardust.vm.spec.SecretUse;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageBoot;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.ImageOrigin;
import dev.stardust.vm.state.Kernels;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Collections;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Creates an image from a VM's changes. */
public record ImageCommitter(
        Settings settings,
        Supplier<StateCache> stateCache,
        Supplier<SnapshotCoordinator> snapshots,
        Supplier<ChunkNode> chunkNode,
        JobTracker jobs,
        ImageImports images) {
    public CompletionStage<Images.Imported> commit(String vm, Images.Commit request) {
        SnapshotCoordinator snapshots = this.snapshots.get();
        return stateCache
                .get()
                .current()
                .thenCompose(state -> {
                    state.requireAlive(vm);
                    if (state.find(Kind.IMAGES, request.name()).isPresent()) {
                        throw new ClusterException(
                                ErrorCode.CONFLICT,
                                "an image named " + request.name()
                                        + " already exists: choose another name, or run 'stardust image rm "
                                        + request.name() + "'");
                    }
                    ResolvedSpec spec = state.vms().get(vm).spec();
                    requireFileTree(spec);
                    return snapshots
                            .keep(state, vm, new SnapshotOptions(true, true, 0))
                            .thenCompose(saved -> jobs.run(
                                    Limit.COMMIT,
                                    () -> FileTask.done(() -> store(
                                            state, spec, saved.spec().disks().get(0), request))));
                })
                .thenCompose(stored -> images.register(request.name(), stored));
    }

    private static void requireFileTree(ResolvedSpec vm) {
        ImageLinux linux = vm.linux();
        if (linux == null
                || linux.initrd() != null
                || !ImageBoot.WHOLE_DISK.equals(linux.root())
                || !(linux.layered() || linux.rootType().startsWith("ext"))) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot commit VM " + vm.name()
                            + ": it must run a container image, or an ext4 image without partitions and without its own kernel. Use 'stardust snapshot create "
                            + vm.name() + "' instead");
        }
    }

    private ImageImports.Stored store(
            ClusterState state, ResolvedSpec vm, ResolvedSpec.Disk saved, Images.Commit request) throws IOException {
        ChunkTier chunks = chunkNode.get().tier();
        try (TempDirectory work = TempDirectory.create(settings)) {
            Manifest disk = ManifestStore.read(ChunkId.ofHex(saved.manifest()), chunks);
            Optional<ImageEntry> parent = ParentImage.of(state, vm, disk, chunks);
            LayerCommit commit = new LayerCommit(chunks, LayerChoice.knownLayers(state, chunks, null), work.path());
            // An origin that is not an image may be an earlier state of the VM, with files that were deleted since.
            Manifest image = parent.isEmpty()
                    ? null
                    : ManifestStore.read(ChunkId.ofHex(parent.get().manifest()), chunks);
            ImportResult result = vm.linux().layered() ? commit.ofLayered(disk) : commit.ofFlat(disk, image);
            if (request.flat()) {
                result = LayeredDisk.fetch(result.root(), chunks).flatten(work.path());
            }
            String now = Instant.now().truncatedTo(ChronoUnit.SECONDS).toString();
            List<BuildStep> steps = new BuildStep(now, "stardust commit " + vm.name(), request.message())
                    .after(parent.map(ImageEntry::origin)
                            .map(ImageOrigin::steps)
                            .orElse(List.of()));
            ImageBoot boot = new ImageBoot(
                    kernel(
                            state.kernels(),
                            vm.linux(),
                            parent.map(ImageEntry::boot).map(ImageBoot::kernel).orElse(null)),
                    null,
                    ImageBoot.WHOLE_DISK,
                    request.flat() ? ImageBoot.EXT4 : ImageBoot.LAYERS,
                    vm.linux().init(),
                    vm.linux().args(),
                    defaults(
                            vm.workload(),
                            parent.map(ImageEntry::boot)
                                    .map(ImageBoot::workload)
                                    .orElse(Workload.OF_IMAGE)));
            ObjectNode metadata = ImageMetadata.of(parent.map(ImageEntry::origin)
                            .map(ImageOrigin::metadata)
                            .orElse(null))
                    .put("created", now);
            return new ImageImports.Stored(
                    measured(result, image),
                    boot,
                    List.of(),
                    new ImageOrigin("VM " + vm.name(), now, steps, null, null, metadata));
        } catch (BadArchiveException e) {
            throw new ClusterException(
                    ErrorCode.REFUSED, "cannot commit VM " + vm.name() + ": " + Names.printable(e.getMessage()), e);
        }
    }

    /**
     * Counts the chunks that the new image adds to its parent, which may be null. The store's growth would omit most of
     * them, because the disk's snapshot and deduplication have stored the files before.
     */
    private ImportResult measured(ImportResult image, Manifest parent) throws IOException {
        Set<ChunkId> seen = new HashSet<>();
        for (int i = 0; parent != null && i < parent.count(); i++) {
            seen.add(parent.id(i));
        }
        Manifest disk = image.manifest();
        long chunks = 0;
        long bytes = 0;
        for (int i = 0; i < disk.count(); i++) {
            if (seen.add(disk.id(i))) {
                chunks++;
                bytes += chunkNode
                        .get()
                        .store()
                        .locate(disk.id(i))
                        .map(ChunkLocation::storedLength)
                        .orElse(disk.length(i));
            }
        }
        return new ImportResult(image.root(), disk, image.sizeBytes(), image.sha256(), image.chunks(), chunks, bytes);
    }

    /** Returns the name of the VM's kernel, or null for the default. {@code ofImage} applies if that kernel is gone. */
    private static String kernel(Kernels kernels, ImageLinux linux, String ofImage) {
        List<String> names = kernels.byName().entrySet().stream()
                .filter(each -> linux.kernel() != null
                        && each.getValue()
                                .image()
                                .manifest()
                                .equals(linux.kernel().manifest())
                        && Objects.equals(each.getValue().modules(), linux.modules()))
                .map(Map.Entry::getKey)
                .sorted()
                .toList();
        String inherited = ofImage == null ? kernels.standard() : ofImage;
        return names.isEmpty() || names.stream().anyMatch(name -> name.equals(inherited)) ? ofImage : names.get(0);
    }

    /** Keeps the settings that an image can have, which excludes secrets. */
    private static Workload defaults(Workload vm, Workload image) {
        List<String> placeholders =
                vm.secretUses().stream().map(SecretUse::placeholder).toList();
        List<String> command = Collections.disjoint(vm.command(), placeholders) ? vm.command() : image.command();
        Map<String, String> variables = new LinkedHashMap<>(vm.variables());
        variables.values().removeAll(placeholders);
        boolean sameEntrypoint = image.entrypoint() != null
                && Collections.indexOfSubList(
                                command,
                                image.command().stream()
                                        .limit(image.entrypoint())
                                        .toList())
                        == 0;
        return Workload.builder()
                .command(command)
                .variables(variables)
                .folder(vm.folder())
                .user(vm.user())
                .entrypoint(sameEntrypoint ? image.entrypoint() : null)
                .setup(GuestSetup.stoppedBy(vm.guest().stopSignal()))
                .build();
    }
}
