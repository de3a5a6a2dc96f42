package dev.stardust.scheduler.snapshot;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.metrics.Measurements;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.DeviceReports;
import dev.stardust.vm.host.GcRequest;
import dev.stardust.vm.host.GuestRequest;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmSaver;
import dev.stardust.vm.host.service.LongRequests;
import dev.stardust.vm.spec.GcPolicy;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentStatus;
import dev.stardust.vm.state.ExpiryEntry;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ReadOnlyCopy;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SaveRestrictions;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.SpecChange;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.StoredState;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VmPolicy;
import dev.stardust.vm.storage.HostTasks.Subject;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;

/** The snapshot service. It asks hosts to save VMs, and adds, protects and removes snapshots in the cluster state. */
public final class SnapshotCoordinator {

    private static final Duration SAVE_TIMEOUT = Duration.ofHours(2);

    private static final Duration STALL_LIMIT = Duration.ofMinutes(10);

    private static final Duration POLL_INTERVAL = Duration.ofSeconds(5);

    private static final int LONGEST_NAME = 40;

    private final StateCache stateCache;
    private final HostClient hosts;

    public SnapshotCoordinator(StateCache stateCache, HostClient hosts) {
        this.stateCache = stateCache;
        this.hosts = hosts;
    }

    /**
     * The metadata of a new snapshot.
     *
     * @param name the snapshot's name; null for the VM's name with a number
     * @param first whether the snapshot starts a new tree, without a parent
     * @param scheduled whether the VM's retention policy may remove it
     * @param part the only part of the VM that it holds, or null
     * @param automatic see {@link SnapshotEntry#AUTOMATIC}
     * @param ttlS its time to live, or null
     */
    public record Label(
            String name,
            String message,
            boolean first,
            boolean scheduled,
            SnapshotEntry.Part part,
            boolean automatic,
            Integer ttlS) {
        /** The label of a snapshot without a time to live. */
        public Label(
                String name,
                String message,
                boolean first,
                boolean scheduled,
                SnapshotEntry.Part part,
                boolean automatic) {
            this(name, message, first, scheduled, part, automatic, null);
        }

        /** Returns the operations that store a new snapshot with this label. */
        private List<Op> storing(String snapshot, SnapshotEntry entry) {
            Op put = Kind.SNAPSHOTS.put(snapshot, entry);
            return ttlS == null ? List.of(put) : List.of(put, ExpiryEntry.put(snapshot, entry, ttlS));
        }

        /** The label of a snapshot that a user or a schedule asked for. */
        public Label(String name, String message, boolean first, boolean scheduled, SnapshotEntry.Part part) {
            this(name, message, first, scheduled, part, false);
        }

        /** The label of a snapshot that includes the disks. */
        public Label(String name, String message, boolean first, boolean scheduled) {
            this(name, message, first, scheduled, null);
        }
    }

    /** Returns the snapshot of that name, or throws NOT_FOUND. */
    public static SnapshotEntry find(ClusterState state, String name) {
        if (state.all(Kind.VOLUME_SNAPSHOTS).containsKey(name)) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    name + " is a volume snapshot, but this command needs a VM snapshot: see 'stardust volume --help'");
        }
        return state.require(Kind.SNAPSHOTS, "snapshot", name);
    }

    /** Throws if a base or a snapshot has that name. The two share one namespace. */
    public static void requireNew(ClusterState state, String base) {
        for (Kind<?> kind : List.of(Kind.BASES, Kind.SNAPSHOTS)) {
            if (state.all(kind).containsKey(base)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        (kind == Kind.BASES ? "base " : "snapshot ") + base
                                + " already exists, and VMs may depend on it: use another name");
            }
        }
    }

    /** Takes a snapshot, and returns its name and entry. */
    public CompletionStage<Map.Entry<String, SnapshotEntry>> create(String vm, SnapshotOptions how, Label label) {
        return GcRequest.beforeSave(
                        GcPolicy.SNAPSHOT, hosts, stateCache.now(), vm, !how.disksAlone() && !label.automatic())
                .thenCompose(
                        collected -> Measurements.time(Measurements.Timed.SNAPSHOT, () -> createNow(vm, how, label)));
    }

    private CompletionStage<Map.Entry<String, SnapshotEntry>> createNow(String vm, SnapshotOptions how, Label label) {
        return stateCache.holding(() -> stateCache.current().thenCompose(state -> {
            if (label.name() != null) {
                requireNew(state, label.name());
            }
            ExpiryEntry.requireValid(state, label.ttlS());
            SnapshotOptions options = hostOptions(state, vm, how, label);
            return deviceReports(state, vm, how).thenCompose(devices -> take(state, vm, options, label, devices));
        }));
    }

    private CompletionStage<Map.Entry<String, SnapshotEntry>> take(
            ClusterState state, String vm, SnapshotOptions how, Label label, JsonNode devices) {
        if (!needsFlush(state, vm, how)) {
            return keep(state, vm, how).thenCompose(saved -> recordSnapshot(state, vm, label, saved, devices, false));
        }
        // The disks of a guest that hangs are still worth saving.
        return keep(state, vm, new SnapshotOptions(true, true, how.level()))
                .handle((flushed, failure) -> failure == null
                        ? recordSnapshot(state, vm, label, flushed, devices, false)
                        : keep(state, vm, how)
                                .thenCompose(saved -> recordSnapshot(state, vm, label, saved, devices, true)))
                .thenCompose(entered -> entered);
    }

    /**
     * Completes the user's options. The parent's chunks outlast a concurrent removal of the parent, because the caller
     * holds back garbage collection.
     */
    private static SnapshotOptions hostOptions(ClusterState state, String vm, SnapshotOptions how, Label label) {
        boolean onlyDisks = state.find(Kind.VMS, vm)
                .filter(entry -> SaveRestrictions.savesOnlyDisks(entry.spec()))
                .isPresent();
        if (onlyDisks && label.part() == null) {
            return new SnapshotOptions(how.quiesce(), true, how.level());
        }

        String parent = label.first() ? "" : SnapshotAncestry.latestMemory(state, vm);

        return new SnapshotOptions(
                how.quiesce(),
                how.disksAlone(),
                how.level(),
                how.devices(),
                null,
                label.part() == null ? null : true,
                how.disksAlone() ? null : parent,
                null,
                true);
    }

    /** Returns the options that save the state of a VM for its clones. The caller must hold back garbage collection. */
    public static SnapshotOptions cloneOptions(ClusterState state, String vm) {
        return SaveRestrictions.savesOnlyDisks(state.vms().get(vm).spec())
                ? new SnapshotOptions(false, true, 0)
                : SnapshotOptions.forClones(SnapshotAncestry.latestMemory(state, vm));
    }

    /** Returns null unless the reports are wanted and the VM is running. */
    private CompletionStage<JsonNode> deviceReports(ClusterState state, String vm, SnapshotOptions how) {
        if (how.reports() == null) {
            return CompletableFuture.completedStage(null);
        }
        return this.<DeviceReports>ask(
                        state,
                        state.requireAlive(vm),
                        "reading the device state of " + vm,
                        replyTo -> new GuestRequest.GetDevices(vm, replyTo))
                .thenApply(reports -> reports.error().isEmpty() ? Json.tree(reports.devices()) : null);
    }

    /**
     * Takes a memory snapshot and a device snapshot during one pause, and returns the device snapshot.
     *
     * @param label the label of the device snapshot
     * @param memoryName the name of the memory snapshot
     */
    public CompletionStage<Map.Entry<String, SnapshotEntry>> createWithMemory(
            String vm, int level, Label label, String memoryName) {
        SnapshotEntry.Part part =
                new SnapshotEntry.Part(SnapshotEntry.Part.MEMORY, label.part().devices());
        return stateCache.holding(() -> stateCache
                .current()
                .thenCompose(state -> {
                    if (label.name() != null) {
                        requireNew(state, label.name());
                    }
                    return create(
                            vm,
                            new SnapshotOptions(false, false, level),
                            new Label(memoryName, label.message(), false, false, part, false, label.ttlS()));
                })
                .thenCompose(memory -> register(
                        "recording a device snapshot of VM " + vm,
                        state -> addDevices(state, label, memory.getKey()))));
    }

    private static Change<Map.Entry<String, SnapshotEntry>> addDevices(
            ClusterState state, Label label, String memoryName) {
        SnapshotEntry memory = find(state, memoryName);
        ResolvedSpec vm = memory.spec();
        String name = label.name() == null ? next(state, vm.name()) : label.name();
        requireNew(state, name);
        ResolvedSpec devices =
                vm.saved(vm.disks(), vm.extras().volumes(), null, vm.state()).withRegions(null);
        SnapshotEntry entry = SnapshotEntry.builder()
                .spec(devices)
                .made(memory.made())
                .message(label.message())
                .parent(memoryName)
                .pausedUs(memory.pausedUs())
                .part(label.part())
                .revision(memory.revision())
                .build();
        return new Change<>(
                List.of(
                        state.unchanged(Kind.SNAPSHOTS, name),
                        state.unchanged(Kind.BASES, name),
                        state.unchanged(Kind.SNAPSHOTS, memoryName)),
                label.storing(name, entry),
                Map.entry(name, entry));
    }

    /** Without the memory, a snapshot would lack the writes that are still in the guest's page cache. */
    private static boolean needsFlush(ClusterState state, String vm, SnapshotOptions how) {
        return !how.savesState()
                && !how.quiesce()
                && state.find(Kind.VMS, vm)
                        .filter(entry -> entry.spec().linux() != null)
                        .isPresent();
    }

    /** Asks the VM's host to save the VM's current state. The result is not yet recorded in the cluster state. */
    public CompletionStage<VmSaver.Saved> keep(ClusterState state, String vm, SnapshotOptions how) {
        if (how.savesState() && how.barrier() == null) {
            state.find(Kind.VMS, vm).ifPresent(entry -> SaveRestrictions.requireSavableMemory(entry.spec()));
        }
        return keepToPack(state, vm, how);
    }

    /** Like {@link #keep}, but leaves the check for host directories to the host. */
    public CompletionStage<VmSaver.Saved> keepToPack(ClusterState state, String vm, SnapshotOptions how) {
        String host = state.requireAlive(vm);
        if (how.withoutVolumes() == null) {
            // The host would save a volume that it lacks as an empty one.
            for (VolumeMount mount : state.vms().get(vm).spec().extras().volumes()) {
                ReadOnlyCopy.requirePresent(state, vm, mount, host);
            }
        }
        return this.<VmSaver.Saved>ask(
                        state,
                        host,
                        Subject.ofVm(vm),
                        "saving VM " + vm,
                        told -> new HostActor.SaveBase(vm, vm, "", how, told))
                .thenApply(saved -> {
                    if (!saved.error().isEmpty()) {
                        throw new ClusterException(ErrorCode.REFUSED, saved.error());
                    }
                    // A record that 0.1 wrote has no id.
                    ResolvedSpec spec = sized(state, saved.spec())
                            .withId(state.vms().get(vm).spec().id());
                    return new VmSaver.Saved(
                            saved.entry(), spec, saved.storedBytes(), saved.pausedUs(), "", saved.copiedBytes());
                });
    }

    /**
     * Snapshots the disks that remain on a host after their VM failed over to another host. Returns empty if the VM has
     * no disks.
     */
    public CompletionStage<Optional<Map.Entry<String, SnapshotEntry>>> keepLeftBehind(
            ClusterState asked, String host, String vm) {
        return keepDisks(
                asked, host, vm, new SnapshotOptions(false, true, 0), "left behind on " + asked.hostName(host));
    }

    /** Snapshots the disks of a stopped VM, without its volumes, before a deploy replaces them. */
    CompletionStage<Void> keepReplaced(ClusterState asked, String vm) {
        return keepReplaced(asked, vm, "before a deploy replaced its disks").thenAccept(snapshot -> {});
    }

    /** Snapshots the disks of a stopped VM, without its volumes. Returns the snapshot's name; empty if the VM has no disks. */
    public CompletionStage<Optional<String>> keepReplaced(ClusterState asked, String vm, String message) {
        return stateCache
                .holding(() -> keepDisks(asked, asked.placed(vm).host(), vm, SnapshotOptions.ownDisks(), message))
                .thenApply(snapshot -> snapshot.map(Map.Entry::getKey));
    }

    /** Saves disks that the VM will not use again, so the snapshot does not become its latest. */
    private CompletionStage<Optional<Map.Entry<String, SnapshotEntry>>> keepDisks(
            ClusterState asked, String host, String vm, SnapshotOptions how, String message) {
        return this.<VmSaver.Saved>ask(
                        asked,
                        host,
                        Subject.ofVm(vm),
                        "saving the old disks of VM " + vm,
                        told -> new HostActor.SaveBase(vm, vm, "", how, told))
                .thenCompose(saved -> register("recording the old disks of VM " + vm, state -> {
                    if (!saved.error().isEmpty()) {
                        throw new ClusterException(ErrorCode.REFUSED, saved.error());
                    }
                    if (saved.spec().disks().isEmpty()
                            && saved.spec().extras().volumes().isEmpty()) {
                        return new Change<>(List.of(), List.of(), Optional.empty());
                    }
                    String name = next(state, vm);
                    SnapshotEntry entry = SnapshotEntry.builder()
                            .spec(saved.spec())
                            .made(Instant.now().truncatedTo(ChronoUnit.MILLIS).toString())
                            .message(message)
                            .ownBytes(saved.storedBytes())
                            .build()
                            .marked(SnapshotEntry.AUTOMATIC, true);
                    return new Change<>(
                            List.of(state.unchanged(Kind.SNAPSHOTS, name), state.unchanged(Kind.BASES, name)),
                            List.of(Kind.SNAPSHOTS.put(name, entry)),
                            Optional.of(Map.entry(name, entry)));
                }));
    }

    /**
     * Sends a host a request that may take hours. Fails within seconds if the host's node dies or restarts, because no
     * response can follow.
     */
    public <R> CompletionStage<R> ask(
            ClusterState state, String host, String what, Function<ActorRef<R>, HostActor.Command> message) {

        CompletableFuture<R> answer =
                hosts.ask(host, SAVE_TIMEOUT, what, message).toCompletableFuture();
        failWithNode(state, host, what, answer);
        return answer;
    }

    /** Like the other {@code ask}, but fails only when the host's work on the subject stalls. */
    public <R> CompletionStage<R> ask(
            ClusterState state,
            String host,
            Subject subject,
            String what,
            Function<ActorRef<R>, HostActor.Command> message) {

        LongRequests requests = new LongRequests(hosts, state, host, subject);
        CompletableFuture<R> answer = requests.ask(STALL_LIMIT, what, message).toCompletableFuture();
        failWithNode(state, host, what, answer);
        return answer;
    }

    private void failWithNode(ClusterState asked, String host, String what, CompletableFuture<?> answer) {
        if (!stateCache.now().find(Kind.ALIVE, host).equals(asked.find(Kind.ALIVE, host))) {
            answer.completeExceptionally(new ClusterException(
                    ErrorCode.REFUSED,
                    "host " + asked.hostName(host) + " went down or restarted while " + what
                            + ": try again when it is back"));
        } else if (!answer.isDone()) {
            Background.shared()
                    .after("host-watch", POLL_INTERVAL.toMillis(), () -> failWithNode(asked, host, what, answer));
        }
    }

    /**
     * Fills in the current volume sizes, because volumes may have grown since the VM was created. Read-only volumes get
     * no fixed size.
     */
    static ResolvedSpec sized(ClusterState state, ResolvedSpec vm) {
        return vm.withVolumes(vm.extras().volumes().stream()
                .map(mount -> state.find(Kind.VOLUMES, mount.name())
                        .map(volume -> mount.sized(mount.readOnly() ? 0 : volume.sizeMib()))
                        .orElse(mount))
                .toList());
    }

    private CompletionStage<Map.Entry<String, SnapshotEntry>> recordSnapshot(
            ClusterState asked, String vm, Label label, VmSaver.Saved saved, JsonNode devices, boolean unflushed) {
        if (label.part() != null && saved.spec().state() == null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot take a snapshot with --type " + label.part().type() + ": VM " + vm
                            + " is not running. Omit --type");
        }
        return register("recording a snapshot of VM " + vm, state -> {
            String name = label.name() == null ? next(state, vm) : label.name();
            requireNew(state, name);
            VmEntry now = state.find(Kind.VMS, vm)
                    .filter(entry -> entry.spec().isSameVm(saved.spec()))
                    .orElse(null);
            // The snapshot may hold state that the VM has discarded meanwhile, so the VM must not fail over from it.
            boolean replaced = now != null && SnapshotAncestry.wasReplaced(asked, state, vm);
            VmEntry source = replaced ? asked.vms().get(vm) : now;
            String before = source == null || label.first() ? null : source.at();
            SnapshotEntry entry = SnapshotEntry.builder()
                    .spec(source == null ? saved.spec() : SpecChange.namingImages(saved.spec(), source))
                    .made(Instant.now().truncatedTo(ChronoUnit.MILLIS).toString())
                    .message(label.message())
                    .parent(before != null && state.all(Kind.SNAPSHOTS).containsKey(before) ? before : null)
                    .ownBytes(saved.storedBytes())
                    .pausedUs(saved.pausedUs())
                    .scheduled(label.scheduled() ? true : null)
                    .part(label.part())
                    .copiedBytes(saved.copiedBytes())
                    .devices(devices)
                    .build()
                    .marked(SnapshotEntry.AUTOMATIC, label.automatic())
                    .marked(SnapshotEntry.UNFLUSHED, unflushed)
                    .withPolicy(source == null ? null : VmPolicy.of(source))
                    .ofRevision(
                            source == null
                                    ? null
                                    : DeploymentStatus.of(state, source.deployment())
                                            .revisionOf(state, source));
            StoredState.requireReadable(saved.spec().state(), state);
            List<Op> then = new ArrayList<>(label.storing(name, entry));
            if (now != null && !replaced) {
                then.add(Kind.VMS.put(vm, now.at(name)));
            }
            return new Change<>(
                    List.of(
                            state.unchanged(Kind.SNAPSHOTS, name),
                            state.unchanged(Kind.BASES, name),
                            state.unchanged(Kind.VMS, vm)),
                    then,
                    Map.entry(name, entry));
        });
    }

    /**
     * Commits a change that adds a snapshot. VMs that still refer to a removed snapshot are detached first, because the
     * new snapshot may reuse its name.
     */
    public <T> CompletionStage<T> register(String what, Function<ClusterState, Change<T>> add) {
        return stateCache
                .<Optional<T>>change(what, state -> {
                    Change<T> added = add.apply(state);
                    List<String> orphans = SnapshotAncestry.orphans(state);
                    return orphans.isEmpty()
                            ? new Change<>(added.when(), added.then(), Optional.of(added.answer()))
                            : SnapshotAncestry.detach(state, orphans, Optional.empty());
                })
                .thenCompose(
                        done -> done.isPresent() ? CompletableFuture.completedStage(done.get()) : register(what, add));
    }

    /** Keeps a failover from restoring the content that a volume had before a reset. */
    public CompletionStage<Void> volumeWasReset(String volume) {
        return stateCache.change(
                "recording the reset of volume " + volume,
                state -> SnapshotAncestry.detach(state, SnapshotAncestry.restoring(state, volume), null));
    }

    /**
     * Returns the VM's name with a number above those of its existing snapshots, so that the name of a removed older
     * snapshot is not reused.
     */
    static String next(ClusterState state, String vm) {
        Map<String, SnapshotEntry> all = state.all(Kind.SNAPSHOTS);
        long number = 0;
        for (String name : all.keySet()) {
            String end = name.substring(name.lastIndexOf('-') + 1);
            if (end.matches("[0-9]{1,9}") && name.equals(numbered(vm, Long.parseLong(end)))) {
                number = Math.max(number, Long.parseLong(end));
            }
        }
        String name;
        do {
            name = numbered(vm, ++number);
        } while (all.containsKey(name) || state.all(Kind.BASES).containsKey(name));
        return name;
    }

    private static String numbered(String vm, long number) {
        String end = "-" + number;
        return vm.substring(0, Math.min(vm.length(), LONGEST_NAME - end.length())) + end;
    }

    /** Removes a snapshot, unless it is protected or its VM would fail over from it. */
    public CompletionStage<String> remove(String name) {
        return remove(name, false);
    }

    /** Removes a snapshot that is not protected; with {@code force} also one that its VM would fail over from. */
    public CompletionStage<String> remove(String name, boolean force) {
        return stateCache.change("removing snapshot " + name, state -> SnapshotRetention.remove(state, name, force));
    }

    /** Removes the snapshot of a deployment. */
    public CompletionStage<String> removeWhole(String name, boolean force) {
        return stateCache.change(
                "removing snapshot " + name, state -> SnapshotRetention.removeWhole(state, name, force));
    }

    /** Returns the transaction of {@link #remove(String)}; empty while the snapshot cannot be removed. */
    public static Optional<Change<String>> removal(ClusterState state, String name) {
        return SnapshotRetention.isRemovable(state, name)
                ? Optional.of(SnapshotRetention.remove(state, name, false))
                : Optional.empty();
    }

    /** Fails if {@link #remove} would. */
    public static void requireRemovable(ClusterState state, String name, boolean force) {
        SnapshotRetention.remove(state, name, force);
    }

    /** Fails if {@link #removeWhole} would. */
    public static void requireWholeRemovable(ClusterState state, String name, boolean force) {
        SnapshotRetention.removeWhole(state, name, force);
    }

    /** Protects a snapshot from removal, or ends that protection. */
    public CompletionStage<String> protect(String name, boolean protect) {
        return stateCache.change(
                "changing the protection of snapshot " + name,
                state -> SnapshotRetention.protect(state, name, protect));
    }
}
