package dev.stardust.scheduler.snapshot;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.scheduler.deploy.StartGate;
import dev.stardust.vm.host.GcRequest;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.ReasonCode;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmSaver;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.host.VolumeRequest;
import dev.stardust.vm.spec.GcPolicy;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.spec.Startup;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentSnapshot;
import dev.stardust.vm.state.DeploymentStatus;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.SaveRestrictions;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.SpecChange;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.StoredState;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VmPolicy;
import dev.stardust.vm.state.VolumeEntry;
import dev.stardust.vm.state.VolumeSnapshot;
import dev.stardust.vm.storage.HostTasks.Subject;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Function;
import java.util.function.Predicate;

/**
 * Takes one snapshot of a whole deployment, on the leader. Stopped VMs and the volumes that no running VM writes to are saved
 * first, and must stay untouched until the running VMs are captured. Blocks.
 */
public final class DeploymentSnapshotter {
    /** The wait for a VM that is starting, or for a volume that an earlier snapshot keeps busy while it is rebased. */
    private static final RetryPolicy BUSY = RetryPolicy.POLL.withinSeconds(60);

    /** A job that starts or exits during a snapshot makes it fail. */
    private static final RetryPolicy AFTER_JOB = RetryPolicy.IMMEDIATE.attempts(3);

    private static final Duration SLEEP_TIMEOUT = Duration.ofMinutes(2);

    /**
     * A request for a snapshot.
     *
     * @param id identifies the request
     * @param volumes further volumes to include, if they exist
     */
    public record Request(
            String id,
            String deployment,
            boolean memory,
            String message,
            DeploymentSnapshot.Origin origin,
            List<String> volumes) {}

    private final HostClient hosts;
    private final SnapshotCoordinator coordinator;
    private final Request request;
    private final ClusterState asked;
    private final List<String> vms;
    private final Map<String, VmView> views = new TreeMap<>();
    private final List<CompletableFuture<VmSaver.Saved>> begun = new ArrayList<>();
    private final Map<String, VmSaver.Saved> saved = new TreeMap<>();
    private final Map<String, VolumeSnapshot> volumes = new TreeMap<>();

    public DeploymentSnapshotter(StateCache stateCache, HostClient hosts, ClusterState asked, Request request) {
        this.hosts = hosts;
        this.asked = asked;
        this.request = request;
        coordinator = new SnapshotCoordinator(stateCache, hosts);
        vms = members(asked, request.deployment());
    }

    /** Returns the VMs that a snapshot includes: those of the current revision. Throws if the deployment cannot be saved now. */
    public static List<String> members(ClusterState clusterState, String deployment) {
        clusterState.require(Kind.DEPLOYMENTS, "deployment", deployment);
        Map.Entry<Integer, Revision> last =
                Revision.all(clusterState, deployment).lastEntry();
        if (last == null || last.getValue().packed() == null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "deployment " + deployment
                            + " has no stored file: run 'stardust deploy FILE' once more, with a file of at most 40 KiB when compressed");
        }
        List<String> vms = clusterState.index().vmsOf(deployment).stream()
                .filter(last.getValue().vmNames())
                .sorted()
                .toList();
        if (vms.isEmpty() || vms.size() > DeploymentSnapshot.MAX_VMS) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "deployment " + deployment + " has " + vms.size() + " VMs, but a snapshot holds 1 to "
                            + DeploymentSnapshot.MAX_VMS + ". Save single VMs with 'stardust snapshot create'");
        }
        for (String vm : vms) {
            clusterState.requireAlive(vm);
            if (clusterState.goingTo(vm).isPresent()) {
                throw new ClusterException(
                        ErrorCode.CONFLICT, "VM " + vm + " is being migrated: try again when that has finished");
            }
        }
        return vms;
    }

    /** Returns the new snapshot's name. The caller must hold back garbage collection. */
    public String take() {
        vms.forEach(vm -> views.put(vm, settledView(vm)));
        // The host and the leader decide by themselves about VMs that sleep for another reason.
        List<String> sleeping = vms.stream()
                .filter(vm -> views.get(vm).in(VmState.SLEEPING))
                .filter(vm ->
                        Objects.requireNonNullElse(views.get(vm).reasonCode(), ReasonCode.OTHER) == ReasonCode.OTHER)
                .toList();
        try {
            return saveBetweenJobs();
        } finally {
            sleepAgain(sleeping);
        }
    }

    private String saveBetweenJobs() {
        Retry again = AFTER_JOB.start();
        while (true) {
            try {
                return save(UUID.randomUUID().toString());
            } catch (ClusterException | CompletionException e) {
                if (!again.failed() || vms.stream().noneMatch(this::hasStartedOrExitedAsJob)) {
                    throw e;
                }
            }
            begun.forEach(save -> save.exceptionally(abandoned -> null).join());
            saved.clear();
            volumes.clear();
            vms.forEach(vm -> views.put(vm, settledView(vm)));
        }
    }

    private boolean hasStartedOrExitedAsJob(String vm) {
        return asked.vms().get(vm).ruled().has(Startup.Role.JOB)
                && view(vm).sinceMs() != views.get(vm).sinceMs();
    }

    /** A VM that has open connections by now stays awake. */
    private void sleepAgain(List<String> sleeping) {
        sleeping.stream()
                .map(vm -> hosts.tell(
                                asked.placed(vm).host(),
                                vm,
                                SLEEP_TIMEOUT,
                                replyTo -> new HostActor.LifecycleRequest(
                                        vm, HostActor.Verb.SLEEP, null, StopCause.ASLEEP_BEFORE_SNAPSHOT, replyTo))
                        .toCompletableFuture())
                .toList()
                .forEach(CompletableFuture::join);
    }

    private String save(String barrier) {
        saveUnusedVolumes();
        collect(start(
                vm -> !isActive(vm),
                vm -> isDown(vm) ? SnapshotOptions.ownDisks() : new SnapshotOptions(false, true, 0)));
        vms.stream()
                .map(vm -> GcRequest.beforeSave(GcPolicy.SNAPSHOT, hosts, asked, vm, savesMemory(vm))
                        .toCompletableFuture())
                .toList()
                .forEach(CompletableFuture::join);
        Map<String, CompletableFuture<VmSaver.Saved>> running = start(
                this::isActive,
                vm -> SnapshotOptions.behind(
                        barrier, savesMemory(vm) ? SnapshotAncestry.latestMemory(asked, vm) : null));
        long barrierMs = new SnapshotCapture(asked, hosts, barrier, running).run();
        vms.stream().filter(vm -> !isActive(vm)).forEach(this::requireUntouched);
        collect(running);
        long captureMs = saved.values().stream()
                .mapToLong(vm -> vm.pausedUs() / 1000)
                .max()
                .orElse(0);
        return coordinator
                .register(
                        "recording a snapshot of " + request.deployment(),
                        clusterState -> record(clusterState, barrierMs + captureMs))
                .toCompletableFuture()
                .join();
    }

    private VmView view(String vm) {
        return hosts.look(asked.placed(vm).host(), vm)
                .toCompletableFuture()
                .join()
                .orElseThrow(() -> SnapshotCapture.failure(
                        vm, "its host does not respond, or has not created it yet. See 'stardust explain " + vm + "'"));
    }

    private VmView settledView(String vm) {
        Retry settling = BUSY.start();
        while (true) {
            VmView view = view(vm);
            if (StartGate.isDown(view) || view.in(VmState.RUNNING, VmState.SLEEPING, VmState.PAUSED)) {
                return view;
            }
            if (!settling.pause()) {
                throw SnapshotCapture.failure(vm, "it is " + view.state() + ". Try again later");
            }
        }
    }

    private void requireUntouched(String vm) {
        if (view(vm).sinceMs() != views.get(vm).sinceMs()) {
            throw SnapshotCapture.failure(vm, "it was started during the snapshot. Try again");
        }
    }

    /** A packet can wake a sleeping VM at any time, so the snapshot wakes it. */
    private boolean isActive(String vm) {
        return views.get(vm).in(VmState.RUNNING, VmState.SLEEPING);
    }

    private boolean isDown(String vm) {
        return StartGate.isDown(views.get(vm));
    }

    private ResolvedSpec spec(String vm) {
        return asked.vms().get(vm).spec();
    }

    private boolean savesMemory(String vm) {
        return request.memory() && isActive(vm) && SaveRestrictions.canSaveMemory(spec(vm));
    }

    private void saveUnusedVolumes() {
        Set<String> names = new TreeSet<>(request.volumes());
        vms.forEach(vm -> spec(vm).extras().volumes().forEach(mount -> names.add(mount.name())));
        vms.stream()
                .filter(vm -> !isDown(vm))
                .flatMap(vm -> spec(vm).extras().volumes().stream())
                .filter(mount -> !mount.readOnly())
                .forEach(mount -> names.remove(mount.name()));
        names.retainAll(asked.volumes().keySet());
        for (String name : names) {
            VolumeEntry volume = asked.volumes().get(name);
            VolumeRequest.Done done = BUSY.<VolumeRequest.Done>repeatUntil(
                            result -> result.reply().code() != ErrorCode.CONFLICT || result.inTheWay() != null,
                            () -> coordinator.ask(
                                    asked,
                                    volume.host(),
                                    Subject.ofVolume(name),
                                    "saving volume " + name,
                                    replyTo -> new VolumeRequest(
                                            VolumeRequest.Verb.KEEP, name, volume.sizeMib(), volume.origin(), replyTo)))
                    .toCompletableFuture()
                    .join();
            done.reply().orThrow();
            addVolume(name, done.content());
        }
    }

    private void addVolume(String name, String content) {
        VolumeEntry volume = asked.volumes().get(name);
        volumes.put(name, VolumeSnapshot.now(content, volume.sizeMib()).withMountable(volume.mountable() != null));
    }

    private Map<String, CompletableFuture<VmSaver.Saved>> start(
            Predicate<String> selected, Function<String, SnapshotOptions> options) {
        Map<String, CompletableFuture<VmSaver.Saved>> saves = new TreeMap<>();
        vms.stream()
                .filter(selected)
                .forEach(vm -> saves.put(
                        vm,
                        CompletableFuture.completedFuture(options.apply(vm))
                                .thenCompose(how -> coordinator.keep(asked, vm, how))));
        begun.addAll(saves.values());
        return saves;
    }

    private void collect(Map<String, CompletableFuture<VmSaver.Saved>> saves) {
        saves.forEach((vm, result) -> {
            saved.put(vm, SnapshotCapture.result(vm, result));
            saved.get(vm).spec().extras().volumes().stream()
                    .filter(mount -> !mount.readOnly())
                    .forEach(mount -> addVolume(mount.name(), mount.content()));
        });
    }

    private Change<String> record(ClusterState clusterState, long pausedMs) {
        String deployment = request.deployment();
        NavigableMap<Integer, DeploymentSnapshot> earlier = DeploymentSnapshot.all(clusterState, deployment);
        String name = DeploymentSnapshot.name(deployment, earlier.isEmpty() ? 1 : earlier.lastKey() + 1);
        String made = Instant.now().truncatedTo(ChronoUnit.MILLIS).toString();
        List<Compare> when = new ArrayList<>(List.of(clusterState.unchanged(Kind.DEPLOYMENT_SNAPSHOTS, name)));
        List<Op> then = new ArrayList<>();
        List<DeploymentSnapshot.Member> members = new ArrayList<>();
        for (String vm : vms) {
            VmEntry entry = clusterState.vms().get(vm);
            if (entry == null || !entry.spec().isSameVm(spec(vm))) {
                throw SnapshotCapture.failure(vm, "it was removed during the snapshot");
            }
            // Long names are cut, so two VMs can have the same next name.
            String own = SnapshotCoordinator.next(clusterState.with(then), vm);
            then.add(Kind.SNAPSHOTS.put(own, snapshotOf(clusterState, vm, name, made)));
            if (!SnapshotAncestry.wasReplaced(asked, clusterState, vm)) {
                then.add(Kind.VMS.put(vm, entry.at(own)));
            }
            when.addAll(List.of(
                    clusterState.unchanged(Kind.SNAPSHOTS, own),
                    clusterState.unchanged(Kind.BASES, own),
                    clusterState.unchanged(Kind.VMS, vm)));
            members.add(new DeploymentSnapshot.Member(
                    vm,
                    own,
                    !isDown(vm),
                    NetworkMember.find(asked, vm)
                            .map(NetworkMember::guestAddressText)
                            .orElse(null),
                    entry.host()));
        }
        Map.Entry<Integer, Revision> file = Revision.all(asked, deployment).lastEntry();
        then.add(Kind.SNAPSHOT_FILES.put(name, file.getValue()));
        then.add(Kind.DEPLOYMENT_SNAPSHOTS.put(
                name,
                new DeploymentSnapshot(
                        request.id(),
                        made,
                        request.message(),
                        request.origin(),
                        file.getKey(),
                        members,
                        volumes,
                        notes(),
                        pausedMs)));
        return new Change<>(when, then, name);
    }

    private SnapshotEntry snapshotOf(ClusterState clusterState, String vm, String whole, String made) {
        VmEntry entry = asked.vms().get(vm);
        VmSaver.Saved state = saved.get(vm);
        ResolvedSpec spec = isDown(vm)
                ? SnapshotCoordinator.sized(
                        asked,
                        state.spec()
                                .withVolumes(entry.spec().extras().volumes().stream()
                                        .map(mount -> mount.readOnly()
                                                ? mount
                                                : mount.asWanted()
                                                        .now(volumes.get(mount.name())
                                                                .content()))
                                        .toList()))
                : state.spec();
        StoredState.requireReadable(spec.state(), clusterState);
        return SnapshotEntry.builder()
                .spec(SpecChange.namingImages(spec, entry))
                .made(made)
                .message("part of " + whole)
                .parent(
                        entry.at() != null && clusterState.all(Kind.SNAPSHOTS).containsKey(entry.at())
                                ? entry.at()
                                : null)
                .ownBytes(state.storedBytes())
                .pausedUs(state.pausedUs())
                .copiedBytes(state.copiedBytes())
                .policy(VmPolicy.of(entry))
                .revision(DeploymentStatus.of(asked, request.deployment()).revisionOf(asked, entry))
                .build();
    }

    private List<String> notes() {
        List<String> notes = new ArrayList<>();
        for (String vm : vms) {
            spec(vm).extras().folders().stream()
                    .findFirst()
                    .ifPresent(mount -> notes.add("the host directories of " + vm + ", such as " + mount.folder()
                            + ", are not part of the snapshot"));
            if (request.memory() && !isDown(vm) && !savesMemory(vm)) {
                notes.add("the memory of " + vm + " is not included, so it boots from its disks");
            }
        }
        List<String> others = asked.index().vmsOf(request.deployment()).stream()
                .filter(vm -> !vms.contains(vm))
                .sorted()
                .toList();
        if (!others.isEmpty()) {
            notes.add("VMs that are no longer in the file are not included: "
                    + String.join(", ", others.subList(0, Math.min(others.size(), DeploymentSnapshot.MAX_VMS))));
        }
        return notes;
    }
}
