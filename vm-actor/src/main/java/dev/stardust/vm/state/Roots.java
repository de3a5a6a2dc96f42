package dev.stardust.vm.state;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.Root;
import dev.stardust.chunk.volume.WriteBatch;
import dev.stardust.cluster.kv.Entry;
import dev.stardust.cluster.membership.HostDirectory;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.ring.RingSnapshot;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Hypervisor;
import java.io.IOException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * The root set for garbage collection of chunks: the manifests, single chunks and volume replicas that are in use, each
 * with its owner for error messages. Not thread-safe.
 */
public final class Roots {
    private static final String MANIFEST = "m";
    private static final String CHUNK = "c";

    /** Keys that belong to no {@link Kind} and reference no chunks. */
    private static final List<String> OTHERS = List.of(RingSnapshot.KEY, HostDirectory.FORMER, "cluster");

    private static final Set<Kind<?>> WITHOUT_CHUNKS = Set.of(
            Kind.HOSTS,
            Kind.ALIVE,
            Kind.STOPPED,
            Kind.HOST_NAMES,
            Kind.REMOVED,
            Kind.DRAINS,
            Kind.SHUTDOWNS,
            Kind.COPIES,
            Kind.LABELS,
            Kind.FENCED,
            Kind.FULL,
            Kind.SILENT,
            Kind.MEMORY_USE,
            Kind.CPU_USE,
            Kind.GARBAGE,
            Kind.GUARDS,
            Kind.ARRIVALS,
            Kind.GC_STATS,
            Kind.JOB_RUNS,
            Kind.STALE_DISKS,
            Kind.RECLAIMS,
            Kind.MIRRORS,
            Kind.DEPLOYMENTS,
            Kind.ROLLOUTS,
            Kind.PLANS,
            Kind.QUOTAS,
            Kind.SCHEDULES,
            Kind.SNAPSHOT_SCHEDULES,
            Kind.CLONES,
            Kind.EXPIRIES,
            Kind.SECRETS,
            Kind.TOKENS,
            Kind.JOIN_TOKENS,
            Kind.SIGN_OUTS,
            Kind.ADMITTED_KEYS,
            Kind.CREDENTIALS,
            Kind.BOOT_CERTIFICATES,
            Kind.SIGNED_BUILDS,
            Kind.PLACEMENTS,
            Kind.BOOKINGS,
            Kind.PENDING_MOVES,
            Kind.MIGRATIONS,
            Kind.NETWORKS,
            Kind.ADDRESSES,
            Kind.ADDRESS_SWAPS,
            Kind.ROUTERS,
            Kind.SERVING,
            Kind.INGRESS,
            Kind.ROUTES,
            Kind.CERTIFICATES,
            Kind.ISSUERS,
            Kind.RENEWALS,
            Kind.SETTINGS);

    /** Receives one root, and the names under which it was added. */
    @FunctionalInterface
    public interface Visitor {
        void visit(String root, Set<String> owners, Root chunks) throws IOException;
    }

    /** The owners of each root. The key is a type letter followed by the hex id. */
    private final Map<String, Set<String>> needed = new TreeMap<>();

    private final Map<ReplicaEntry, String> copies = new HashMap<>();

    /** Whether the cluster state entry with that key may reference chunks. */
    public static boolean mayNameChunks(String key) {
        return Kind.of(key).map(kind -> !WITHOUT_CHUNKS.contains(kind)).orElseGet(() -> OTHERS.stream()
                .noneMatch(other -> other.endsWith("/") ? key.startsWith(other) : key.equals(other)));
    }

    /** Adds the roots of a cluster state entry. Fails with REFUSED if they cannot be determined. */
    public void add(Entry entry) {
        String key = entry.key();
        try {
            if (mayNameChunks(key)) {
                Kind<?> kind = Kind.of(key)
                        .orElseThrow(
                                () -> new IllegalArgumentException("this Stardust version does not recognize the key"));
                add(kind.read(entry.value()), kind, key);
            }
        } catch (IllegalArgumentException e) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "garbage collection freed nothing, because the cluster state entry " + key
                            + " may reference chunks: " + e.getMessage());
        }
    }

    private void add(Object value, Kind<?> kind, String who) {
        if (value instanceof VmEntry vm) {
            Stream.of(vm.spec(), vm.first()).filter(Objects::nonNull).forEach(spec -> add(spec, who));
            if (vm.revision() != null && vm.revision().grownDisks() != null) {
                add(vm.revision().grownDisks(), vm.spec().linux(), who);
            }
        } else if (value instanceof ResizeEntry resize) {
            add(resize.wanted(), Kind.VMS, who);
        } else if (value instanceof RolloutEntry.Step step) {
            Optional.ofNullable(step.other()).ifPresent(other -> add(other, Kind.VMS, who));
        } else if (value instanceof SnapshotEntry snapshot) {
            add(snapshot.stored(), who);
        } else if (value instanceof DeploymentSnapshot snapshot) {
            snapshot.volumes().values().forEach(volume -> manifest(volume.content(), who));
        } else if (value instanceof RestoreEntry restore) {
            restore.volumes().values().forEach(volume -> manifest(volume.content(), who));
        } else if (value instanceof BaseEntry base) {
            add(base.disks(), base.linux(), who);
            add(base.boot(), who);
            state(base.memory(), base.state(), base.hypervisor(), who);
        } else if (value instanceof ImageEntry image) {
            image.manifests().forEach(id -> manifest(id, who));
            if (image.boot() != null && image.boot().own() != null) {
                files(who, image.boot().own().image(), image.boot().own().initrd());
            }
        } else if (value instanceof Revision revision) {
            RevisionImages.of(revision).byName().values().forEach(image -> add(image, Kind.IMAGES, who));
        } else if (value instanceof ImageLoad) {
            manifest(kind.name(who), who);
        } else if (value instanceof KernelEntry kernel) {
            files(who, kernel.image(), kernel.modules());
        } else if (value instanceof VolumeEntry volume) {
            manifest(volume.origin(), who);
        } else if (value instanceof VolumeSnapshot snapshot) {
            manifest(snapshot.content(), who);
        } else if (value instanceof ReplicaEntry copy) {
            manifest(copy.base(), who);
            copies.put(copy, who);
        } else if (value instanceof MemoryEntry memory) {
            memory.stored().forEach(save -> manifest(save.manifest(), who));
        } else if (value instanceof SecretVersion secret) {
            secret.chunks().forEach(id -> put(CHUNK, id, who));
        } else if (kind == Kind.FIRST_READS) {
            put(CHUNK, (String) value, who);
        } else {
            throw new IllegalArgumentException("this Stardust version cannot determine which chunks");
        }
    }

    /** Adds everything that a VM references. */
    public void add(ResolvedSpec vm, String who) {
        add(vm.disks(), vm.linux(), who);
        state(vm.memory(), vm.state(), vm.hypervisor(), who);
        manifest(vm.extras().cd(), who);
        add(vm.boot(), who);
        if (vm.extras().regions() != null) {
            manifest(vm.extras().regions().manifest(), who);
        }
        vm.extras().volumes().forEach(volume -> manifest(volume.content(), who));
    }

    private void add(Boot boot, String who) {
        boot.storedFiles().forEach(file -> manifest(file.manifest(), who));
    }

    private void add(List<ResolvedSpec.Disk> disks, ImageLinux linux, String who) {
        disks.forEach(
                disk -> Stream.of(disk.manifest(), disk.image(), disk.wanted()).forEach(id -> manifest(id, who)));
        if (linux != null) {
            files(who, linux.kernel(), linux.initrd(), linux.modules());
        }
    }

    private void state(String memory, String state, Hypervisor of, String who) {
        manifest(memory, who);
        StoredState stored = StoredState.of(state, of);
        put(stored.isManifest() ? MANIFEST : CHUNK, stored.id(), who);
    }

    private void files(String who, StoredFile... files) {
        Stream.of(files).filter(Objects::nonNull).flatMap(StoredFile::manifests).forEach(id -> manifest(id, who));
    }

    /** Adds a manifest. A null or zero id is ignored. */
    public void manifest(String id, String who) {
        put(MANIFEST, id, who);
    }

    private void put(String kind, String id, String who) {
        if (id != null && !ChunkId.ofHex(id).isZero()) {
            needed.computeIfAbsent(kind + id, root -> new LinkedHashSet<>()).add(who);
        }
    }

    /** Returns an independent copy. */
    public Roots copy() {
        Roots copy = new Roots();
        needed.forEach((root, owners) -> copy.needed.put(root, new LinkedHashSet<>(owners)));
        copy.copies.putAll(copies);
        return copy;
    }

    /** Serializes the manifests and single chunks for {@link #addTold} on another host. */
    public List<String> told() {
        return List.copyOf(needed.keySet());
    }

    /** Returns the roots that are manifests. */
    public List<ChunkId> manifests() {
        return ids(MANIFEST);
    }

    /** Returns the roots that are single chunks. */
    public List<ChunkId> chunks() {
        return ids(CHUNK);
    }

    private List<ChunkId> ids(String type) {
        return needed.keySet().stream()
                .filter(root -> root.startsWith(type))
                .map(root -> ChunkId.ofHex(root.substring(1)))
                .toList();
    }

    /** Adds a root that another host reported. */
    public void addTold(String root) {
        addTold(root, "a VM or volume on a host");
    }

    /** Adds a root that another host reported with its owner. */
    public void addTold(String root, String who) {
        put(root.startsWith(CHUNK) ? CHUNK : MANIFEST, root.substring(1), who);
    }

    /** Passes every reachable chunk to {@code keep}, possibly more than once. */
    public void forEach(ChunkSource pieces, Consumer<ChunkId> keep) throws IOException {
        Set<ChunkId> leaves = new HashSet<>(); // The snapshots of a large disk share most of them.
        forEachRoot(leaves::add, (root, owners, chunks) -> {
            try {
                chunks.forEach(pieces, keep);
            } catch (IOException e) {
                throw new IOException(
                        "cannot list the chunks of " + owners.iterator().next() + "; if its data is lost, remove it: "
                                + e.getMessage(),
                        e);
            }
        });
    }

    /** Visits each root, in the form of {@link #told} unless it is a replica. */
    public void forEachRoot(Visitor visitor) throws IOException {
        forEachRoot(leaf -> true, visitor);
    }

    private void forEachRoot(Predicate<ChunkId> wantsLeaf, Visitor visitor) throws IOException {
        for (Map.Entry<String, Set<String>> root : needed.entrySet()) {
            ChunkId id = ChunkId.ofHex(root.getKey().substring(1));
            visitor.visit(
                    root.getKey(),
                    root.getValue(),
                    root.getKey().startsWith(CHUNK)
                            ? (pieces, keep) -> keep.accept(id)
                            : (pieces, keep) -> ManifestStore.forEachInLeaves(id, pieces, wantsLeaf, keep));
        }
        for (Map.Entry<ReplicaEntry, String> copy : copies.entrySet()) {
            visitor.visit(copy.getValue(), Set.of(copy.getValue()), (pieces, keep) -> {
                for (Map.Entry<ChunkId, WriteBatch> batch : copy.getKey().chain(pieces)) {
                    keep.accept(batch.getKey());
                    batch.getValue().chunks().forEach(keep);
                }
            });
        }
    }
}
