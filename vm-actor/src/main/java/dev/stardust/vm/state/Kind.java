package dev.stardust.vm.state;

import dev.stardust.cluster.kv.LeaseKeeper;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.membership.HostDirectory;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;

/**
 * A typed table in the cluster state: a key prefix and the codec for the values under it.
 *
 * @param <T> the value type
 */
public final class Kind<T> {
    /** The cluster's hosts, by id. */
    public static final Kind<HostEntry> HOSTS = json(HostDirectory.HOSTS, HostEntry.class);

    /** The boot id of each host that holds a valid lease. */
    public static final Kind<String> ALIVE = text(HostDirectory.ALIVE);

    /** The stop time of each node that was stopped deliberately. */
    public static final Kind<String> STOPPED = text(HostDirectory.STOPPED);

    /** The host id for each host name. */
    public static final Kind<String> HOST_NAMES = text("host-names/");

    /** The names of the hosts that were removed from the cluster. */
    public static final Kind<String> REMOVED = text(LeaseKeeper.REMOVED);

    public static final Kind<DrainEntry> DRAINS = json("drains/", DrainEntry.class);

    public static final Kind<ShutdownEntry> SHUTDOWNS = json("shutdowns/", ShutdownEntry.class);

    /** Replication progress by host. A host without an entry runs a version that predates drains. */
    public static final Kind<CopyEntry> COPIES = json("copies/", CopyEntry.class);

    public static final Kind<HostLabels> LABELS = json("labels/", HostLabels.class);

    /** Whether a host kills the workers of its failover-protected VMs when its lease expires. */
    public static final Kind<Boolean> FENCED = json("fenced/", Boolean.class);

    /** The live hosts whose disk is full. Each entry expires with its host's lease. */
    public static final Kind<Boolean> FULL = json("full/", Boolean.class);

    /** The live hosts that have not renewed their leases since an election. Each entry expires with its host's lease. */
    public static final Kind<Boolean> SILENT = json("silent/", Boolean.class);

    public static final Kind<MemoryUseEntry> MEMORY_USE = json("memory-use/", MemoryUseEntry.class);

    public static final Kind<CpuUseEntry> CPU_USE = json("cpu-use/", CpuUseEntry.class);

    /** Written to request garbage collection when a host has released chunks that no entry referenced. */
    public static final Kind<Boolean> GARBAGE = json("garbage/", Boolean.class);

    public static final Kind<GuardEntry> GUARDS = json("guards/", GuardEntry.class);
    public static final Kind<ArrivalEntry> ARRIVALS = json("arrivals/", ArrivalEntry.class);
    public static final Kind<GcStats> GC_STATS = json("gc-stats/", GcStats.class);
    public static final Kind<JobRuns> JOB_RUNS = json("job-runs/", JobRuns.class);

    /** The epoch of each VM that restarted elsewhere while its old host still has its disks, by {@code HOST/VM}. */
    public static final Kind<String> STALE_DISKS = text("left-behind/");

    /** Hosts that may have VMs which a recovered cluster state lacks or places on another host. */
    public static final Kind<String> RECLAIMS = text("reclaims/");

    public static final Kind<ReplicaEntry> REPLICAS = json("replicas/", ReplicaEntry.class);

    public static final Kind<MirrorEntry> MIRRORS = json("mirrors/", MirrorEntry.class);

    public static final Kind<MemoryEntry> MEMORIES = json("memories/", MemoryEntry.class);

    /** The number of VMs in each deployment's file, as JSON. */
    public static final Kind<String> DEPLOYMENTS = text("deployments/");

    public static final Kind<Revision> REVISIONS = json("revisions/", Revision.class);
    public static final Kind<RolloutEntry> ROLLOUTS = json("rollouts/", RolloutEntry.class);
    public static final Kind<RolloutEntry.Step> ROLLOUT_STEPS = json("rollout-steps/", RolloutEntry.Step.class);
    public static final Kind<Revision> PLANS = json("plans/", Revision.class);
    public static final Kind<Quota> QUOTAS = json("quotas/", Quota.class);

    public static final Kind<ScheduleEntry> SCHEDULES = json("schedules/", ScheduleEntry.class);

    public static final Kind<DeploymentSnapshot> DEPLOYMENT_SNAPSHOTS =
            json("deployment-snapshots/", DeploymentSnapshot.class);

    /** The file of each deployment snapshot. */
    public static final Kind<Revision> SNAPSHOT_FILES = json("snapshot-files/", Revision.class);

    public static final Kind<SnapshotSchedule> SNAPSHOT_SCHEDULES = json("snapshot-schedules/", SnapshotSchedule.class);

    public static final Kind<RestoreEntry> RESTORES = json("restores/", RestoreEntry.class);

    public static final Kind<CloneEntry> CLONES = json("clones/", CloneEntry.class);

    /** The time to live of VMs and snapshots, by their own keys. */
    public static final Kind<ExpiryEntry> EXPIRIES = json("expiries/", ExpiryEntry.class);

    /** The current version of each secret. */
    public static final Kind<String> SECRETS = text("secrets/");

    public static final Kind<SecretVersion> SECRET_VERSIONS = json("secret-versions/", SecretVersion.class);

    public static final Kind<TokenEntry> TOKENS = json("tokens/", TokenEntry.class);

    public static final Kind<JoinTokenEntry> JOIN_TOKENS = json("join-tokens/", JoinTokenEntry.class);

    public static final Kind<SignOutEntry> SIGN_OUTS = json("sign-outs/", SignOutEntry.class);

    /** The host id for the fingerprint of each host key. */
    public static final Kind<String> ADMITTED_KEYS = text("admitted-keys/");

    public static final Kind<CredentialsEntry> CREDENTIALS = json("credentials/", CredentialsEntry.class);

    public static final Kind<VmEntry> VMS = json("vms/", VmEntry.class);
    public static final Kind<ResizeEntry> RESIZES = json("resizes/", ResizeEntry.class);
    public static final Kind<Placement> PLACEMENTS = json(Placement.PREFIX, Placement.class);

    /** Capacity reservations on the target hosts of VMs that are about to move. */
    public static final Kind<MoveEntry> BOOKINGS = json("moving/", MoveEntry.class);

    /** The moves that the leader continues if their node dies, as JSON. */
    public static final Kind<String> PENDING_MOVES = text("pending-moves/");

    /** The last migration of each VM. */
    public static final Kind<MoveEntry> MIGRATIONS = json("migrations/", MoveEntry.class);

    public static final Kind<ImageEntry> IMAGES = json("images/", ImageEntry.class);
    public static final Kind<ImageLoad> IMAGE_LOADS = json("image-loads/", ImageLoad.class);
    public static final Kind<KernelEntry> KERNELS = json("kernels/", KernelEntry.class);

    /** The certificates that Secure Boot trusts, as DER in Base64, by SHA-256 fingerprint. */
    public static final Kind<String> BOOT_CERTIFICATES = text("boot-certificates/");

    public static final Kind<SignedBuild> SIGNED_BUILDS = json("signed-builds/", SignedBuild.class);
    public static final Kind<BaseEntry> BASES = json("bases/", BaseEntry.class);

    /** Snapshots by name. They share one namespace with bases. */
    public static final Kind<SnapshotEntry> SNAPSHOTS = json("snapshots/", SnapshotEntry.class);

    /** Cached boots: snapshots taken when the guest agent first responded, keyed by the boot configuration. */
    public static final Kind<SnapshotEntry> BOOTS = json("boots/", SnapshotEntry.class);

    /** Prefetch hints by disk manifest: the id of a chunk that lists the extents read first at boot, as u32 values. */
    public static final Kind<String> FIRST_READS = text("first-reads/");

    public static final Kind<VolumeEntry> VOLUMES = json("volumes/", VolumeEntry.class);
    public static final Kind<VolumeSnapshot> VOLUME_SNAPSHOTS = json("volume-snapshots/", VolumeSnapshot.class);

    public static final Kind<NetworkEntry> NETWORKS = json("networks/", NetworkEntry.class);
    public static final Kind<AddressEntry> ADDRESSES = json("addresses/", AddressEntry.class);
    public static final Kind<RouterEntry> ROUTERS = json("routers/", RouterEntry.class);

    public static final Kind<AddressSwap> ADDRESS_SWAPS = json("address-swaps/", AddressSwap.class);

    /** The members of the cluster network that take new connections. An entry outlasts a restart of the VM's node. */
    public static final Kind<Boolean> SERVING = json("serving/", Boolean.class);

    public static final Kind<IngressEntry> INGRESS = json("ingress/", IngressEntry.class);
    public static final Kind<RouteEntry> ROUTES = json("routes/", RouteEntry.class);
    public static final Kind<CertificateEntry> CERTIFICATES = json("certificates/", CertificateEntry.class);
    public static final Kind<IssuerEntry> ISSUERS = json("issuers/", IssuerEntry.class);
    public static final Kind<RenewalEntry> RENEWALS = json("renewals/", RenewalEntry.class);

    /** Settings of the cluster: {@link #DEFAULT_KERNEL}, and each {@link ClusterSetting}. */
    public static final Kind<String> SETTINGS = json("settings/", String.class);

    /** The setting that names the kernel for images that specify none. */
    public static final String DEFAULT_KERNEL = "default-kernel";

    /** The start of the names of the settings that record unfinished restores of backups. */
    public static final String RESTORED_BACKUP = "restored-backup";

    /**
     * The setting with the id of the host that created the certificate authority when a plaintext cluster switched to
     * TLS.
     */
    public static final String SECURED_BY = "secured-by";

    /** The setting that exists while a newly recovered cluster state waits for its hosts to rejoin. */
    public static final String GATHERING = "gathering";

    private static final List<Kind<?>> ALL = List.of(
            HOSTS,
            ALIVE,
            STOPPED,
            HOST_NAMES,
            DRAINS,
            SHUTDOWNS,
            REMOVED,
            COPIES,
            LABELS,
            FENCED,
            FULL,
            SILENT,
            MEMORY_USE,
            CPU_USE,
            GARBAGE,
            GUARDS,
            ARRIVALS,
            GC_STATS,
            JOB_RUNS,
            STALE_DISKS,
            RECLAIMS,
            REPLICAS,
            MIRRORS,
            MEMORIES,
            DEPLOYMENTS,
            REVISIONS,
            ROLLOUTS,
            ROLLOUT_STEPS,
            PLANS,
            QUOTAS,
            SCHEDULES,
            DEPLOYMENT_SNAPSHOTS,
            SNAPSHOT_FILES,
            SNAPSHOT_SCHEDULES,
            RESTORES,
            CLONES,
            EXPIRIES,
            SECRETS,
            SECRET_VERSIONS,
            TOKENS,
            JOIN_TOKENS,
            SIGN_OUTS,
            ADMITTED_KEYS,
            CREDENTIALS,
            VMS,
            RESIZES,
            PLACEMENTS,
            BOOKINGS,
            PENDING_MOVES,
            MIGRATIONS,
            IMAGES,
            IMAGE_LOADS,
            KERNELS,
            BOOT_CERTIFICATES,
            SIGNED_BUILDS,
            BASES,
            SNAPSHOTS,
            BOOTS,
            FIRST_READS,
            VOLUMES,
            VOLUME_SNAPSHOTS,
            NETWORKS,
            ADDRESSES,
            ADDRESS_SWAPS,
            ROUTERS,
            SERVING,
            INGRESS,
            ROUTES,
            CERTIFICATES,
            ISSUERS,
            RENEWALS,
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

    /** Returns the table that a key belongs to, if any. */
    static Optional<Kind<?>> of(String key) {
        return ALL.stream().filter(kind -> key.startsWith(kind.prefix)).findFirst();
    }

    /** Throws {@link IllegalArgumentException} unless the value suits the key. */
    public static void validate(String key, String value) {
        if (of(key).map(kind -> kind.read(value)).isEmpty()) {
            throw new IllegalArgumentException("invalid entry " + key);
        }
    }

    /** Returns the full key of an entry. */
    public String key(String name) {
        return prefix + name;
    }

    String name(String key) {
        return key.substring(prefix.length());
    }

    T read(String value) {
        return reader.apply(value);
    }

    /** Serializes a value. */
    public String write(T value) {
        return writer.apply(value);
    }

    /** Returns the operation that writes an entry. */
    public Op put(String name, T value) {
        return new Op.Put(key(name), write(value));
    }

    /** Returns the operation that deletes an entry. */
    public Op delete(String name) {
        return new Op.Delete(key(name));
    }
}
