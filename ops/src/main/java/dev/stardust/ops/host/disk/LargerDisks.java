package dev.stardust.ops.host.disk;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.scheduler.deploy.DiskResize;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.KernelEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SpecChange;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/**
 * Creates the manifests (chunk lists) of VM disks that are larger than their image. Such a manifest has the image's
 * chunks followed by a hole, and all disks of the same image and size share it.
 */
public final class LargerDisks implements ResolvedSpec.Sizes {
    private static final int MAX_KNOWN = 1000;

    /**
     * A cache key. It includes the store's epoch, because garbage collection may delete a manifest of an earlier epoch.
     */
    private record CacheKey(String manifest, long sizeBytes, long epoch) {}

    private final Path data;
    private final Supplier<StateCache> stateCache;
    private final Supplier<ChunkNode> chunkNode;
    private final ConcurrentHashMap<CacheKey, String> known = new ConcurrentHashMap<>();

    public LargerDisks(Path data, Supplier<StateCache> stateCache, Supplier<ChunkNode> chunkNode) {
        this.data = data;
        this.stateCache = stateCache;
        this.chunkNode = chunkNode;
    }

    @Override
    public String larger(String manifest, long sizeBytes) {
        if (known.size() > MAX_KNOWN) {
            known.clear();
        }
        return known.computeIfAbsent(
                new CacheKey(
                        manifest, sizeBytes, chunkNode.get().store().collector().epoch()),
                this::make);
    }

    @Override
    public ImageEntry mountable(ImageEntry image, KernelEntry kernel) {
        return FlatCopies.mountable(data, stateCache.get(), chunkNode.get(), image, kernel);
    }

    /**
     * Returns the disks of existing VMs whose size differs from a size that the file states. Blocks.
     *
     * @param wanted the file's VMs with their names looked up, in the order of {@code file}
     */
    public List<DiskResize> resizes(ClusterState state, DeploymentSpec file, List<VmEntry> wanted) {
        Set<DiskResize> resizes = new LinkedHashSet<>();
        Map<String, Long> sizes = new HashMap<>();
        for (int n = 0; n < wanted.size(); n++) {
            VmSpec said = file.vms().get(n);
            VmEntry there = state.vms().get(said.name());
            if (there == null || !there.deployment().equals(file.name())) {
                continue;
            }
            for (ResolvedSpec has : List.of(there.spec(), there.asMade().spec())) {
                for (int i = 0; i < Math.min(has.disks().size(), said.disks().size()); i++) {
                    Integer mib = said.disks().get(i).sizeMib();
                    String from = has.disks().get(i).manifest();
                    String to = wanted.get(n).spec().disks().get(i).manifest();
                    if (mib == null || from.equals(to)) {
                        continue;
                    }
                    long bytes = (long) mib << 20;
                    long hasBytes = sizes.computeIfAbsent(from, this::sizeBytes);
                    if (bytes != hasBytes) {
                        long hasMib = (hasBytes + (1 << 20) - 1) >> 20;
                        resizes.add(
                                new DiskResize(from, hasMib, to, mib, bytes > hasBytes ? larger(from, bytes) : null));
                    }
                }
            }
        }
        return List.copyOf(resizes);
    }

    /** Returns a restored VM of a deployment with the disk sizes of its revision, at its next boot if it resumes memory. Blocks. */
    public VmEntry atCurrentSize(VmEntry restored) {
        if (restored.first() == null || restored.revision() == null) {
            return restored;
        }
        List<ResolvedSpec.Disk> disks = grownDisks(restored);
        if (restored.spec().disks().equals(disks)) {
            return restored;
        }
        VmEntry growing = restored.running(restored.revision().growing(disks));
        return restored.spec().base() == null ? growing.updated() : growing;
    }

    /** Returns a VM that failed over from a snapshot with the disk sizes that it had reached since. Blocks. */
    public VmEntry afterFailover(VmEntry vm) {
        boolean mayHaveGrown = vm.hasDrifted(SpecChange.DISK_SIZE)
                || (vm.revision() != null && vm.revision().grownDisks() == null);
        if (vm.first() == null || vm.ruled().from() != RunPolicy.Origin.SNAPSHOT || !mayHaveGrown) {
            return vm;
        }
        List<ResolvedSpec.Disk> disks = grownDisks(vm);
        return disks.equals(vm.spec().disks()) ? vm : vm.with(SpecChange.withResourcesOf(vm.spec(), vm.spec(), disks));
    }

    private List<ResolvedSpec.Disk> grownDisks(VmEntry restored) {
        List<ResolvedSpec.Disk> disks = new ArrayList<>(restored.spec().disks());
        for (int i = 0; i < Math.min(disks.size(), restored.first().disks().size()); i++) {
            ResolvedSpec.Disk has = disks.get(i);
            ResolvedSpec.Disk wanted = restored.first().disks().get(i);
            long bytes = wanted.image() == null ? 0 : sizeBytes(wanted.manifest());
            if (bytes > 0 && bytes > sizeBytes(has.manifest())) {
                disks.set(i, has.savedAs(larger(has.manifest(), bytes)));
            }
        }
        return disks;
    }

    /** Returns the manifest of a disk that holds only zeros. Blocks. */
    public String blank(long sizeBytes) {
        return larger(null, sizeBytes);
    }

    /** Returns the size of a disk. Blocks. */
    public long sizeBytes(String manifest) {
        try {
            return ManifestStore.read(ChunkId.ofHex(manifest), chunkNode.get().tier())
                    .sizeBytes();
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read the size of a VM's disk: " + e.getMessage(), e);
        }
    }

    private String make(CacheKey wanted) {
        ChunkTier chunks = chunkNode.get().tier();
        try {
            ChunkId made = ManifestStore.write(
                    wanted.manifest() == null
                            ? Manifest.builder(wanted.sizeBytes()).build()
                            : ManifestStore.read(ChunkId.ofHex(wanted.manifest()), chunks)
                                    .sized(wanted.sizeBytes()),
                    chunks);
            chunks.sync();
            return made.hex();
        } catch (IOException e) {
            throw new UncheckedIOException(
                    "cannot create a disk of " + wanted.sizeBytes() + " bytes: " + e.getMessage(), e);
        }
    }
}
