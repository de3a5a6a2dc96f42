package dev.stardust.ops.cluster.backup;

import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.chunk.ring.Batches;
import dev.stardust.chunk.s3.BucketEntry;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.keys.KeyEntries;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.resource.Buckets;
import dev.stardust.ops.workload.volume.VolumeContents;
import dev.stardust.scheduler.actor.SchedulerClient;
import dev.stardust.scheduler.rollout.Deploy;
import dev.stardust.scheduler.rollout.Remove;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.host.VolumeRequest;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.CloneEntry;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ClusterSubnet;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkClaims;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.SecretReferences;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VolumeEntry;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.Semaphore;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Adds the content of a backup to this cluster, and starts the VMs that were running. Chunks are read from the bucket as they are needed.
 * Each step skips the objects that exist, so an interrupted restore can be repeated. Blocks.
 */
public final class BackupRestorer {
    private static final String SUBNET = Kind.SETTINGS.key(ClusterSetting.NETWORK_SUBNET.label());
    private static final String NETWORK_ENCRYPTION = Kind.SETTINGS.key(ClusterSetting.NETWORK_ENCRYPTION.label());
    private static final String RESERVE = Kind.SETTINGS.key(ClusterSetting.RESERVE.label());
    private static final String CPU_RATIO = Kind.SETTINGS.key(ClusterSetting.CPU_RATIO.label());

    /** Within the size limit of a transaction, even with the largest values. */
    private static final int ENTRIES_PER_CHANGE = 8;

    private static final int CONCURRENT_STARTS = 8;
    private static final String IMPORT_KEY =
            "run 'stardust cluster import-key FILE' on a new cluster, with the file from 'cluster export-key'";
    private static final int LISTED_CONFLICTS = 5;

    /** Creates the restorer of one backup. */
    public interface Factory {
        /** Creates the restorer. {@code only} is null, or the selection to which {@code backup} has been reduced. */
        BackupRestorer create(BucketEntry source, BackupState backup, Buckets.RestoreSelection only);
    }

    private final StateCache stateCache;
    private final RaftKvStore kvStore;
    private final SchedulerClient leader;
    private final BucketTier bucketTier;
    private final RestoreChecks restoreChecks;
    private final FileExecutor io;
    private final VolumeContents contents;
    private final BucketEntry source;
    private final BackupState backup;
    private final Buckets.RestoreSelection only;
    private final boolean hasKey;
    private final List<String> warnings = new ArrayList<>();

    /** The id of the host that replaces each host of the backup, by name. */
    private final Map<String, String> hosts = new HashMap<>();

    public BackupRestorer(
            StateCache stateCache,
            RaftKvStore kvStore,
            SchedulerClient leader,
            BucketTier bucketTier,
            RestoreChecks restoreChecks,
            FileExecutor io,
            VolumeContents contents,
            BucketEntry source,
            BackupState backup,
            Buckets.RestoreSelection only) {
        this.only = only;
        this.stateCache = stateCache;
        this.kvStore = kvStore;
        this.leader = leader;
        this.bucketTier = bucketTier;
        this.restoreChecks = restoreChecks;
        this.io = io;
        this.contents = contents;
        this.source = source;
        this.backup = backup;
        hasKey = KeyEntries.id(kvStore.now()).equals(Optional.ofNullable(backup.keyId()));
    }

    /** Describes the backup, and adds the VMs that could not run to the problems with its data. Changes nothing. */
    Buckets.RestoreResult preview(List<String> dataProblems) {
        prepare();
        ClusterState clusterState = current().with(putsOfMissing(List.of(CPU_RATIO), kvStore.now()));
        List<VmEntry> missing = Stream.of(backup.vms(), backup.stopped())
                .flatMap(vms -> vms.values().stream()
                        .sorted(Comparator.comparing(vm -> vm.ruled().with() != null)))
                .filter(vm -> !clusterState.vms().containsKey(vm.spec().name()))
                .toList();
        Map<String, String> failures = restoreChecks.ofVms(clusterState, missing, vm -> requiredHost(clusterState, vm));
        for (VmEntry vm : missing) {
            whyNoSecrets(clusterState, vm)
                    .ifPresent(why -> failures.put(vm.spec().name(), why));
            vm.spec().extras().volumes().stream()
                    .map(VolumeMount::name)
                    .filter(name -> !backup.volumes().containsKey(name)
                            && !clusterState.volumes().containsKey(name))
                    .forEach(name -> failures.put(
                            vm.spec().name(),
                            "the backup lacks its volume " + name + ". Create a volume of that name"));
        }
        List<String> problems = new ArrayList<>(dataProblems);
        failures.forEach((vm, why) -> {
            if (only != null || backup.vms().containsKey(vm)) {
                problems.add("VM " + vm + ": " + why);
            } else {
                warnings.add("stopped VM " + vm + " cannot run: " + why);
            }
        });
        return result(backup.counts(), problems);
    }

    private Buckets.RestoreResult result(Map<String, Integer> counts, List<String> problems) {
        return new Buckets.RestoreResult(source.backup(), source.cluster(), counts, warnings, problems);
    }

    /** Only the same restore may skip the objects that exist. */
    private String startedSetting() {
        return only == null ? Kind.RESTORED_BACKUP : Kind.RESTORED_BACKUP + "-" + Sha256.of(Json.write(only));
    }

    /** Refuses a restore that cannot even begin. */
    private void prepare() {
        RestoredIngress ingress = new RestoredIngress(backup);
        if (ingress.isUsed()) {
            current().requireLevel(HostEntry.SAFE_DEFAULTS_LEVEL);
        }
        if (new RestoredClones(backup).hasRestoredCopy()) {
            // A node of 0.4 would take the copy for a clone, and remove its volumes with it.
            current().requireLevel(HostEntry.SAFE_DEFAULTS_LEVEL);
        }
        if (!backup.keys(Kind.EXPIRIES).isEmpty()) {
            current().requireLevel(HostEntry.EXPIRY_LEVEL);
        }
        if (!current().find(Kind.SETTINGS, startedSetting()).equals(Optional.of(source.backup()))) {
            requireNoConflicts();
        }
        assignHosts();
        warnings.addAll(backup.warnings());
        warnings.addAll(new RestoredClones(backup).warnings());
        warnings.addAll(new RestoredExpiries(backup).warnings());
        warnings.addAll(ingress.warnings(current(), hasKey ? null : IMPORT_KEY));
        if (!hasKey && !backup.keys(Kind.MEMORIES).isEmpty()) {
            warnings.add("persistent memory starts empty, because this cluster has another key. To keep it, first "
                    + IMPORT_KEY);
        }
        if (!hasKey && !backup.keys(Kind.SECRET_VERSIONS).isEmpty()) {
            warnings.add("the secrets are not restored, because this cluster lacks the backup's key. To get them, "
                    + IMPORT_KEY);
        }
    }

    /** Returns the name of the host that a VM is pinned to or that gets its volumes, or an empty string. */
    private String requiredHost(ClusterState clusterState, VmEntry vm) {
        return Stream.concat(
                        Stream.ofNullable(vm.host()),
                        vm.spec().extras().volumes().stream()
                                .flatMap(mount ->
                                        Stream.ofNullable(backup.volumes().get(mount.name())))
                                .map(volume -> volume.entry().host()))
                .filter(hosts::containsKey)
                .map(name -> clusterState.hostName(hosts.get(name)))
                .findFirst()
                .orElse("");
    }

    private void requireNoConflicts() {
        KvState state = kvStore.now();
        List<String> keys = new ArrayList<>(
                backup.keys(Kind.IMAGES, Kind.SNAPSHOTS, Kind.BASES, Kind.VOLUME_SNAPSHOTS, Kind.DEPLOYMENTS));
        backup.volumes().keySet().forEach(name -> keys.add(Kind.VOLUMES.key(name)));
        (only == null ? backup.vms() : backup.allVms()).keySet().forEach(name -> keys.add(Kind.VMS.key(name)));
        List<String> taken = keys.stream()
                .filter(key -> state.get(key).isPresent())
                .limit(LISTED_CONFLICTS)
                .toList();
        if (!taken.isEmpty()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot restore backup " + source.backup() + ": this cluster already has "
                            + String.join(", ", taken)
                            + (only != null
                                    ? ". Remove that, or choose another name with --as"
                                    : ". Remove them, or restore into a new cluster"));
        }
        if (only != null && BackupSelection.renames(only)) {
            new RestoredClones(backup).neighbour(current()).ifPresent(vm -> {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "the copy would share a network with VM " + vm + ": choose another name with --as");
            });
        }
    }

    /** A selection is downloaded first, because the background download would fetch the whole backup. */
    Buckets.RestoreResult run(Progress progress) throws IOException {
        prepare();
        if (only == null) {
            bucketTier.state().register(source);
        } else {
            bucketTier.copy(source, backup.toBackup(), progress);
        }
        await(stateCache.change(
                "starting a restore",
                clusterState ->
                        new Change<>(List.of(), List.of(Kind.SETTINGS.put(startedSetting(), source.backup())), null)));
        restoreEntries();
        restoreSubnet();
        await(stateCache.change("restoring the ingress", new RestoredIngress(backup)::settings));
        Map<String, String> failures = new ConcurrentHashMap<>();
        backup.volumes().forEach((name, volume) -> {
            try {
                restoreVolume(name, volume);
            } catch (ClusterException | CompletionException e) {
                failures.put("volume " + name, Causes.text(e));
            }
        });
        order().run(stage -> addVms(stage, true)).forEach((vm, why) -> failures.put("VM " + vm, why));
        requireNone(failures);
        // Stopped VMs reserve memory too, so they come last. In a whole backup, one that does not fit still has its
        // snapshot.
        Map<String, String> omitted = addVms(backup.stopped(), false);
        if (only != null) {
            omitted.forEach((vm, why) -> failures.put("stopped VM " + vm, why));
            requireNone(failures);
        }
        omitted.forEach((vm, why) -> warnings.add("stopped VM " + vm + " was restored only as a snapshot: " + why));
        // The reserve would refuse the VMs in a cluster with fewer hosts.
        putMissing(List.of(RESERVE));
        // Nothing expires until the restore has finished.
        RestoredExpiries expiries = new RestoredExpiries(backup);
        expiries.owners()
                .forEach(owner -> await(
                        stateCache.change("renewing " + owner, clusterState -> expiries.renewal(clusterState, owner))));
        new RestoredClones(backup)
                .ttlS()
                .forEach((clone, ttlS) -> await(stateCache.change(
                        "renewing clone " + clone, clusterState -> RestoredClones.renewal(clusterState, clone, ttlS))));
        await(stateCache.change(
                "finishing a restore",
                clusterState -> new Change<>(List.of(), List.of(Kind.SETTINGS.delete(startedSetting())), null)));
        Map<String, Integer> counts = backup.counts();
        counts.put("stopped", backup.stopped().size() - omitted.size());
        return result(counts, List.of());
    }

    private static void requireNone(Map<String, String> failures) {
        if (!failures.isEmpty()) {
            StringBuilder message = new StringBuilder(
                    "the backup was restored in part. Fix these problems, and run the command again:");
            new TreeMap<>(failures)
                    .forEach((what, why) ->
                            message.append('\n').append(what).append(": ").append(why));
            throw new ClusterException(ErrorCode.REFUSED, message.toString());
        }
    }

    /** Fails if a service has crashed after {@link #run}. */
    void requireRunning() {
        Map<String, String> crashed = order().crashed();
        if (!crashed.isEmpty()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "the restore has finished, but these VMs do not run:"
                            + crashed.entrySet().stream()
                                    .map(vm -> "\n" + vm.getKey() + ": " + vm.getValue())
                                    .collect(Collectors.joining())
                            + warnings.stream()
                                    .map(warning -> "\nwarning: " + warning)
                                    .collect(Collectors.joining()));
        }
    }

    /** Volumes that shared a host share one again, because a VM may use several of them. */
    private void assignHosts() {
        ClusterState clusterState = current();
        List<String> usable = clusterState.living().stream()
                .filter(id -> clusterState.find(Kind.DRAINS, id).isEmpty())
                .sorted()
                .toList();
        if (usable.isEmpty()) {
            throw new ClusterException(ErrorCode.REFUSED, "all hosts are drained: run 'stardust node ready HOST'");
        }
        Set<String> names = new TreeSet<>();
        backup.allVms().values().stream()
                .map(VmEntry::host)
                .filter(name -> name != null && !name.isEmpty())
                .forEach(names::add);
        backup.volumes().forEach((name, volume) -> {
            names.add(volume.entry().host());
            clusterState
                    .find(Kind.VOLUMES, name)
                    .ifPresent(restored -> hosts.put(volume.entry().host(), restored.host()));
        });
        usable.stream()
                .filter(id -> names.contains(clusterState.hostName(id)))
                .forEach(id -> hosts.putIfAbsent(clusterState.hostName(id), id));
        for (String name : names) {
            hosts.putIfAbsent(
                    name,
                    Collections.min(usable, Comparator.comparingInt(id -> Collections.frequency(hosts.values(), id))));
        }
    }

    private void restoreEntries() {
        boolean networkInUse = !NetworkMember.all(current()).isEmpty();
        List<String> keys = backup.entries().keySet().stream()
                .filter(key -> !key.equals(SUBNET) && !key.equals(RESERVE) && !key.equals(RestoredIngress.SETTINGS))
                .filter(key -> !RestoredExpiries.isOfExisting(key, kvStore.now()))
                .filter(key -> !(networkInUse && key.equals(NETWORK_ENCRYPTION)))
                .filter(key -> hasKey
                        || Stream.of(Kind.MEMORIES, Kind.SECRETS, Kind.SECRET_VERSIONS, Kind.ISSUERS, Kind.CERTIFICATES)
                                .noneMatch(kind -> key.startsWith(kind.key(""))))
                // Garbage collection deletes a boot set whose image is not restored yet.
                .sorted(Comparator.comparing(key -> key.startsWith(Kind.FIRST_READS.key(""))))
                .toList();
        putMissing(keys);
    }

    private void putMissing(List<String> keys) {
        for (List<String> part : Batches.of(keys, ENTRIES_PER_CHANGE)) {
            await(kvStore.change(
                    "restoring a backup",
                    state -> new Change<>(
                            part.stream().map(state::unchanged).toList(), putsOfMissing(part, state), null)));
        }
    }

    /** Returns the writes of the backup's entries with these keys that the cluster lacks. */
    private List<Op> putsOfMissing(List<String> keys, KvState state) {
        RestoredSecrets secrets = secrets(stateCache.now());
        return keys.stream()
                .filter(key ->
                        backup.entries().containsKey(key) && state.get(key).isEmpty())
                .<Op>map(key -> new Op.Put(key, secrets.valueOf(key)))
                .toList();
    }

    /** Keeps a subnet that this cluster has set or uses. The restored VMs get new addresses in either case. */
    private void restoreSubnet() {
        String saved = backup.entries().get(SUBNET);
        if (saved == null) {
            return;
        }
        try {
            ClusterSubnet subnet = ClusterSubnet.parse(Json.read(saved, String.class));
            await(stateCache.change(
                    "restoring network-subnet",
                    clusterState -> clusterState
                                    .find(Kind.SETTINGS, ClusterSetting.NETWORK_SUBNET.label())
                                    .isPresent()
                            ? new Change<>(List.of(), List.of(), null)
                            : NetworkClaims.setSubnet(clusterState, subnet, null)));
        } catch (ClusterException | CompletionException e) {
            warnings.add("this cluster keeps its own network-subnet: " + Causes.text(e));
        }
    }

    /** The entry is unfilled, which keeps VMs away, until the host has the content. */
    private void restoreVolume(String name, BackupState.Volume saved) {
        VolumeEntry volume = saved.entry().movedTo(hosts.get(saved.entry().host()));
        VolumeEntry unfilled = new VolumeEntry(
                volume.host(), volume.sizeMib(), saved.content(), true, volume.replicated(), volume.mountable());
        // With the id, the host keeps the files of an earlier namesake. A repeated restore continues with its first id.
        replaceVolume(name, null, unfilled.withId(volume.id()));
        ClusterState clusterState = current();
        VolumeEntry begun = clusterState.volumes().get(name);
        if (begun != null && unfilled.equals(begun.withId(null))) {
            await(contents.send(clusterState, VolumeRequest.Verb.REPLACE, name, begun, saved.content()))
                    .reply()
                    .orThrow();
            replaceVolume(name, begun, begun.id() == null ? volume : volume.withId(begun.id()));
        }
    }

    private void replaceVolume(String name, VolumeEntry expected, VolumeEntry next) {
        await(stateCache.change(
                "restoring volume " + name,
                clusterState -> new Change<>(
                        List.of(clusterState.unchanged(Kind.VOLUMES, name)),
                        Objects.equals(expected, clusterState.volumes().get(name))
                                ? List.of(Kind.VOLUMES.put(name, next))
                                : List.of(),
                        null)));
    }

    private RestoreOrder order() {
        return new RestoreOrder(backup.vms(), backup.stopped().values(), this::status);
    }

    private Optional<VmView> status(String vm) {
        return await(restoreChecks.hostClient().look(stateCache.now().requireAlive(vm), vm));
    }

    /** Returns why each VM that could not be added was not, by name. */
    private Map<String, String> addVms(Map<String, VmEntry> vms, boolean starts) {
        Map<String, String> failures = new ConcurrentSkipListMap<>();
        addVms(vms, vm -> vm.ruled().with() == null, starts, CONCURRENT_STARTS, failures);
        addVms(vms, vm -> vm.ruled().with() != null, starts, 1, failures);
        return failures;
    }

    /** Deploys each VM by itself, so that one failure does not roll back the others. */
    private void addVms(
            Map<String, VmEntry> vms,
            Predicate<VmEntry> selected,
            boolean starts,
            int atOnce,
            Map<String, String> failures) {
        ClusterState clusterState = current();
        Semaphore slots = new Semaphore(atOnce);
        vms.forEach((name, vm) -> {
            VmEntry existing = clusterState.vms().get(name);
            if (existing != null && !starts && !isRestored(existing, vm)) {
                failures.put(name, "this cluster has another VM of that name");
            } else if (existing == null && selected.test(vm)) {
                slots.acquireUninterruptibly();
                CompletableFuture.completedStage(vm)
                        .thenCompose(saved -> add(clusterState, saved, starts))
                        .whenComplete((done, failure) -> {
                            if (failure != null) {
                                failures.put(name, Causes.text(failure));
                            }
                            slots.release();
                        });
            }
        });
        slots.acquireUninterruptibly(atOnce);
    }

    /** The VMs of a copy get new ids, so they are recognized by their deployment, which this restore has created. */
    private boolean isRestored(VmEntry existing, VmEntry saved) {
        return only == null
                ? existing.spec().isSameVm(saved.spec())
                : existing.deployment().equals(saved.deployment());
    }

    private CompletionStage<Void> add(ClusterState clusterState, VmEntry saved, boolean starts) {
        for (VolumeMount mount : saved.spec().extras().volumes()) {
            if (!clusterState.volumes().containsKey(mount.name())) {
                return CompletableFuture.failedStage(new ClusterException(
                        ErrorCode.NOT_FOUND,
                        "its volume " + mount.name()
                                + " was not restored. If the backup lacks it, create a volume of that name"));
            }
        }
        VmEntry pinned = hosts.containsKey(saved.host())
                ? saved.pinnedTo(clusterState.hostName(hosts.get(saved.host())))
                : saved;
        whyNoSecrets(clusterState, saved).ifPresent(why -> {
            throw new ClusterException(ErrorCode.REFUSED, why);
        });
        VmEntry vm = SecretReferences.withVersions(
                hasKey ? pinned : pinned.with(pinned.spec().withRegions(null)), secrets(clusterState)::versionOf);
        StopCause cause = vm.ruled().schedule() != null && CloneEntry.isConfined(clusterState, vm.deployment())
                ? StopCause.JOB_OF_CLONE
                : StopCause.RESTORED;
        return leader.decide("restoring a VM", replyTo -> Deploy.ofRestored(vm, starts ? null : cause, replyTo))
                .thenCompose(decision -> leader.follow(decision, progress -> {}))
                .thenCompose(added -> starts ? requireSecrets(vm) : CompletableFuture.completedStage(null));
    }

    private RestoredSecrets secrets(ClusterState clusterState) {
        return new RestoredSecrets(backup, hasKey, clusterState);
    }

    private Optional<String> whyNoSecrets(ClusterState clusterState, VmEntry vm) {
        String cause = hasKey
                ? " is not in the backup. Enter"
                : " is encrypted with a key that this cluster lacks. Either " + IMPORT_KEY + ", or enter";
        return secrets(clusterState)
                .firstMissing(vm.spec())
                .map(secret -> "its secret " + secret + cause + " the value with 'stardust secret set " + secret + "'");
    }

    /** A guest starts without its secrets, but its command does not. The VM is removed, so that a repeated restore starts it. */
    private CompletionStage<Void> requireSecrets(VmEntry vm) {
        String name = vm.spec().name();
        return stateCache
                .current()
                .thenApplyAsync(
                        clusterState -> restoreChecks.ofSecrets(
                                clusterState,
                                vm.spec(),
                                clusterState.placed(name).host()),
                        io)
                .thenCompose(problem -> problem.isEmpty()
                        ? CompletableFuture.completedStage(null)
                        : leader.decide("removing " + name, replyTo -> new Remove(name, true, replyTo))
                                .thenAccept(removed -> {
                                    throw new ClusterException(ErrorCode.REFUSED, problem.get());
                                }));
    }

    private ClusterState current() {
        return await(stateCache.current());
    }

    private static <T> T await(CompletionStage<T> stage) {
        return stage.toCompletableFuture().join();
    }
}
