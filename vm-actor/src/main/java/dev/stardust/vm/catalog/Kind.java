package dev.stardust.vm.catalog;

import dev.stardust.cluster.membership.HostDirectory;
import dev.stardust.cluster.registry.LeaseKeeper;
import dev.stardust.cluster.registry.Op;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;

/**
 * A kind of the registry's entries: all keys under a prefix, and what their values are.
 *
 * @param <T> a value
 */
public final class Kind<T> {
    /** The cluster's hosts, by id. */
    public static final Kind<HostEntry> HOSTS = json(HostDirectory.HOSTS, HostEntry.class);

    /** The boot id of each host whose lease lives. */
    public static final Kind<String> ALIVE = text(HostDirectory.ALIVE);

    /** When the nodes that were stopped on purpose were. */
    public static final Kind<String> STOPPED = text(HostDirectory.STOPPED);

    /** Which host has that name. */
    public static final Kind<String> HOST_NAMES = text("host-names/");

    /** The names that hosts had which were given up. */
    public static final Kind<String> REMOVED = text(LeaseKeeper.REMOVED);

    public static final Kind<DrainEntry> DRAINS = json("drains/", DrainEntry.class);

    /** A host that has none runs a version from before drains. */
    public static final Kind<CopyEntry> COPIES = json("copies/", CopyEntry.class);

    public static final Kind<HostLabels> LABELS = json("labels/", HostLabels.class);

    /** Whether the workers of a host's guarded VMs end with its lease. */
    public static final Kind<Boolean> FENCED = json("fenced/", Boolean.class);

    /** The living hosts whose disk is full; each goes with its host's lease. */
    public static final Kind<Boolean> FULL = json("full/", Boolean.class);

    public static final Kind<GuardEntry> GUARDS = json("guards/", GuardEntry.class);
    public static final Kind<ArrivalEntry> ARRIVALS = json("arrivals/", ArrivalEntry.class);

    /** By {@code HOST/VM}, the epoch of a VM that was started elsewhere, and whose disks that host still has. */
    public static final Kind<String> LEFT_BEHIND = text("left-behind/");

    /** Hosts that may have VMs which a recovered registry does not know, or knows elsewhere. */
    public static final Kind<String> RECLAIMS = text("reclaims/");

    public static final Kind<ReplicaEntry> REPLICAS = json("replicas/", ReplicaEntry.class);

    /** How many VMs the file of each has, as JSON. */
    public static final Kind<String> DEPLOYMENTS = text("deployments/");

    public static final Kind<Revision> REVISIONS = json("revisions/", Revision.class);
    public static final Kind<RolloutEntry> ROLLOUTS = json("rollouts/", RolloutEntry.class);
    public static final Kind<RolloutEntry.Step> ROLLOUT_STEPS = json("rollout-steps/", RolloutEntry.Step.class);
    public static final Kind<Revision> PLANS = json("plans/", Revision.class);
    public static final Kind<Quota> QUOTAS = json("quotas/", Quota.class);

    public static final Kind<VmEntry> VMS = json("vms/", VmEntry.class);
    public static final Kind<Placement> PLACEMENTS = json(Placement.PREFIX, Placement.class);

    /** Room that is kept on a host for a VM which is about to move there. */
    public static final Kind<MoveEntry> BOOKINGS = json("moving/", MoveEntry.class);

    /** The last migration of each VM. */
    public static final Kind<MoveEntry> MIGRATIONS = json("migrations/", MoveEntry.class);

    public static final Kind<ImageEntry> IMAGES = json("images/", ImageEntry.class);
    public static final Kind<KernelEntry> KERNELS = json("kernels/", KernelEntry.class);
    public static final Kind<BaseEntry> BASES = json("bases/", BaseEntry.class);

    /** No snapshot has the name of a base. */
    public static final Kind<SnapshotEntry> SNAPSHOTS = json("snapshots/", SnapshotEntry.class);

    /** By what a Linux is started with, the VM that it was as soon as its agent answered. */
    public static final Kind<SnapshotEntry> BOOTS = json("boots/", SnapshotEntry.class);

    /** By the manifest of a disk, the chunk that tells what whoever starts from it reads first: numbers of extents, u32. */
    public static final Kind<String> FIRST_READS = text("first-reads/");

    public static final Kind<VolumeEntry> VOLUMES = json("volumes/", VolumeEntry.class);
    public static final Kind<VolumeSnapshot> VOLUME_SNAPSHOTS = json("volume-snapshots/", VolumeSnapshot.class);

    /** Settings of the cluster: {@link #DEFAULT_KERNEL}, and each {@link ClusterSetting}. */
    public static final Kind<String> SETTINGS = json("settings/", String.class);

    /** The setting that names the kernel of images which name none. */
    public static final String DEFAULT_KERNEL = "default-kernel";

    /** The setting with the id of the host that has made the authority of a cluster in plain text. */
    public static final String SECURED_BY = "secured-by";

    /** The setting that lives for as long as a new registry waits for the hosts that it was made for. */
    public static final String GATHERING = "gathering";

    private static final List<Kind<?>> ALL = List.of(
            HOSTS,
            ALIVE,
            STOPPED,
            HOST_NAMES,
            DRAINS,
            REMOVED,
            COPIES,
            LABELS,
            FENCED,
            FULL,
            GUARDS,
            ARRIVALS,
            LEFT_BEHIND,
            RECLAIMS,
            REPLICAS,
            DEPLOYMENTS,
            REVISIONS,
            ROLLOUTS,
            ROLLOUT_STEPS,
            PLANS,
            QUOTAS,
            VMS,
            PLACEMENTS,
            BOOKINGS,
            MIGRATIONS,
            IMAGES,
            KERNELS,
            BASES,
            SNAPSHOTS,
            BOOTS,
            FIRST_READS,
            VOLUMES,
            VOLUME_SNAPSHOTS,
            SETTINGS);

    private final String prefix;
    private final Function<String, T> reader;
    private final Function<T, String> writer;

    private Kind(String prefix, Function<String, T> reader, Function<T, String> writer) {
        this.prefix = prefix;
        this.reader = reader;
        this.writer = writer;
    }

    private static <T> Kind<T> json(String prefix, Class<T> type) {
        return new Kind<>(prefix, value -> Json.read(value, type), Json::write);
    }

    private static Kind<String> text(String prefix) {
        return new Kind<>(prefix, value -> value, value -> value);
    }

    /** The kind of that key, if it is one of these. */
    static Optional<Kind<?>> of(String key) {
        return ALL.stream().filter(kind -> key.startsWith(kind.prefix)).findFirst();
    }

    /** The registry's key of one. */
    public String key(String name) {
        return prefix + name;
    }

    String name(String key) {
        return key.substring(prefix.length());
    }

    T read(String value) {
        return reader.apply(value);
    }

    /** What the registry says of it. */
    public String write(T value) {
        return writer.apply(value);
    }

    /** Writes one. */
    public Op put(String name, T value) {
        return new Op.Put(key(name), write(value));
    }

    /** Deletes one. */
    public Op delete(String name) {
        return new Op.Delete(key(name));
    }
}
