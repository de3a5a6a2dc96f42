package dev.stardust.ops.cluster.backup;

import dev.stardust.chunk.s3.BackupStore;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.security.keys.KeyEntries;
import dev.stardust.ops.workload.volume.VolumeContents;
import dev.stardust.ops.workload.volume.VolumeRules;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.SharedMount;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MemoryEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SecretReferences;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.SpecChange;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VolumeEntry;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.stream.Stream;

/**
 * Stores the current content of all VM disks and volumes as chunks, and describes the cluster for a backup. A VM's disks
 * and volumes are from one point in time, and each VM stays in its state. Blocks; the caller must hold back garbage collection.
 */
public final class BackupCapture {
    private static final int SNAPSHOT_STEM_CHARS = 28;

    /** How long the backup waits for a VM that starts, stops or migrates, or for a volume that is busy. */
    private static final RetryPolicy SETTLE = RetryPolicy.everyMs(250).within(Duration.ofMinutes(5));

    /** Creates the capture of one backup. */
    public interface Factory {
        BackupCapture create(boolean partial);
    }

    private final StateCache stateCache;
    private final RaftKvStore kvStore;
    private final HostClient hostClient;
    private final SnapshotCoordinator snapshotCoordinator;
    private final VolumeContents contents;
    private final boolean partial;
    private final ClusterState clusterState;
    private final Map<String, String> entries = new TreeMap<>();
    private final Map<String, BackupState.Volume> volumes = new TreeMap<>();
    private final Map<String, VmEntry> vms = new TreeMap<>();
    private final Map<String, VmEntry> stopped = new TreeMap<>();

    /** The VMs that become snapshots, once the content of their volumes is known. */
    private final Map<String, ResolvedSpec> snapshots = new TreeMap<>();

    private final List<String> warnings = new ArrayList<>();
    private final Map<String, List<String>> volumeWarnings = new TreeMap<>();
    private boolean skipsObjects;

    /** With {@code partial}, content that cannot be read is reported instead of failing the backup. */
    public BackupCapture(
            StateCache stateCache,
            RaftKvStore kvStore,
            HostClient hostClient,
            SnapshotCoordinator snapshotCoordinator,
            VolumeContents contents,
            boolean partial) {
        this.stateCache = stateCache;
        this.kvStore = kvStore;
        this.hostClient = hostClient;
        this.snapshotCoordinator = snapshotCoordinator;
        this.contents = contents;
        this.partial = partial;
        clusterState = current();
    }

    /** Runs {@code beforeEach} before each VM and volume. It may throw to cancel the backup. */
    void run(Runnable beforeEach) {
        KvState state = kvStore.now();
        state.under("").stream()
                .filter(entry -> BackupState.isPortable(entry.key()))
                .forEach(entry -> entries.put(entry.key(), entry.value()));
        clusterState.vms().forEach((name, vm) -> {
            // A VM with --rm is not restored, but its volumes are.
            if (vm.passing() == null || !writableVolumes(vm.spec()).isEmpty()) {
                beforeEach.run();
                attempt(Kind.VMS, name, "VM " + name, () -> saveVm(name));
            }
        });
        for (String name : clusterState.volumes().keySet()) {
            if (!volumes.containsKey(name)) {
                beforeEach.run();
                attempt(Kind.VOLUMES, name, "volume " + name, () -> saveVolume(name));
            }
        }
        volumes.replaceAll(
                (name, saved) -> new BackupState.Volume(saved.entry(), saved.content(), volumeWarnings.get(name)));
        snapshots.values().forEach(this::addSnapshot);
        WritableBinds binds = writableBinds();
        if (!binds.isEmpty()) {
            warnings.add("the backup lacks the data in " + binds.describe());
        }
    }

    BackupState state() {
        clusterState.all(Kind.MEMORIES).keySet().stream()
                .filter(vm -> !vms.containsKey(vm) && !stopped.containsKey(vm))
                .forEach(vm -> entries.remove(Kind.MEMORIES.key(vm)));
        return new BackupState(
                entries, volumes, vms, stopped, KeyEntries.id(kvStore.now()).orElse(null), warnings);
    }

    /** Removes the saved memory that an unencrypted backup must not hold. */
    void omitSecretMemory() {
        warnings.addAll(SecretMemory.removeFrom(entries, List.of(vms, stopped)));
    }

    WritableBinds writableBinds() {
        return WritableBinds.of(clusterState.vms().values());
    }

    /** Returns the end of the backup's name, which is empty only for a complete backup. */
    String nameSuffix(boolean lacksBinds) {
        if (skipsObjects) {
            return BackupStore.PARTIAL;
        }
        // A node of 0.4 would not list the other name, and would collect the backup's chunks as garbage.
        boolean allUpgraded =
                clusterState.hosts().values().stream().allMatch(host -> host.level() >= HostEntry.SAFE_DEFAULTS_LEVEL);
        return !lacksBinds ? "" : allUpgraded ? BackupStore.WITHOUT_BINDS : BackupStore.PARTIAL;
    }

    /** Repeats a step while it fails with CONFLICT, which means that the object is changing. */
    private void attempt(Kind<?> kind, String name, String what, Runnable save) {
        for (Retry retry = SETTLE.start(); ; ) {
            try {
                save.run();
                return;
            } catch (ClusterException | CompletionException e) {
                if (current().find(kind, name).isEmpty()) {
                    return; // It was removed during the backup.
                }
                boolean changing = Causes.of(e) instanceof ClusterException known && known.code() == ErrorCode.CONFLICT;
                if (!changing || Thread.currentThread().isInterrupted() || !retry.pause()) {
                    reportUnreadable(what, e);
                    return;
                }
            }
        }
    }

    /** Leaves out the object with this key in the cluster state, because some of its chunks are lost. */
    void skip(String key, Exception cause) {
        String name = key.substring(key.indexOf('/') + 1);
        // A boot set only speeds up a start.
        if (!key.equals(Kind.FIRST_READS.key(name))) {
            reportUnreadable(key, cause);
        }
        entries.remove(key);
        if (key.equals(Kind.VMS.key(name))) {
            vms.remove(name);
            stopped.remove(name);
        } else if (key.equals(Kind.VOLUMES.key(name))) {
            volumes.remove(name);
        } else if (key.equals(Kind.KERNELS.key(name))) {
            entries.remove(Kind.SETTINGS.key(Kind.DEFAULT_KERNEL), Kind.SETTINGS.write(name));
        }
    }

    private void reportUnreadable(String what, Exception cause) {
        if (!partial) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot back up " + what + ": " + Causes.text(cause)
                            + ". To back up everything else, add --partial");
        }
        skipsObjects = true;
        warnings.add("the backup lacks " + what + ": " + Causes.text(cause));
    }

    private void saveVm(String name) {
        ClusterState now = current();
        VmEntry vm = now.require(Kind.VMS, "VM", name);
        VmView view = settledView(now, name);
        boolean sharesVolumes = view.rests()
                && writableVolumes(vm.spec()).stream()
                        .anyMatch(mount -> now.usersOf(mount.name()).size() > 1);
        ResolvedSpec saved = saveDisks(now, vm.spec(), view, sharesVolumes);
        if (!current().require(Kind.VMS, "VM", name).spec().isSameVm(vm.spec())) {
            throw new ClusterException(ErrorCode.CONFLICT, "it was recreated during the backup");
        }
        writableVolumes(saved).stream()
                .filter(mount -> mount.content() != null)
                .forEach(mount -> addVolume(now, mount.name(), mount.content()));
        if (vm.passing() != null) {
            return;
        }
        // A secret may have changed since the backup started.
        Stream.of(vm.spec(), vm.first())
                .flatMap(spec -> SecretReferences.usesOf(spec).stream())
                .forEach(use -> now.find(Kind.SECRET_VERSIONS, use.key())
                        .ifPresent(value -> entries.putIfAbsent(
                                Kind.SECRET_VERSIONS.key(use.key()), Kind.SECRET_VERSIONS.write(value))));
        // The host directories of a backup are not trusted, because anyone with write access to the bucket could choose
        // them.
        boolean mountsDirectory = !vm.spec().extras().folders().isEmpty()
                || !vm.asMade().spec().extras().folders().isEmpty();
        if (mountsDirectory || !view.toRun()) {
            snapshots.put(name, SpecChange.namingImages(saved, vm));
        }
        if (!mountsDirectory) {
            MemoryEntry.of(now, vm.spec())
                    .ifPresent(memory -> entries.put(Kind.MEMORIES.key(name), Kind.MEMORIES.write(memory)));
            VmEntry moved = FailoverPlan.onSavedDisks(vm, saved).confirmed();
            // The volumes are restored before their VMs.
            (view.toRun() ? vms : stopped).put(name, moved.with(withoutVolumeContent(moved.spec())));
        }
    }

    /** Returns the VM's status, or fails with CONFLICT while its disks cannot be saved. */
    private VmView settledView(ClusterState now, String name) {
        VmView view = await(hostClient.look(now.requireAlive(name), name))
                .orElseThrow(() -> new ClusterException(ErrorCode.CONFLICT, "its host has not created it"));
        if (view.in(VmState.STARTING, VmState.STOPPING, VmState.OUTGOING, VmState.INCOMING, VmState.GONE)) {
            throw new ClusterException(ErrorCode.CONFLICT, "it is still " + view.state());
        }
        return view;
    }

    private ResolvedSpec saveDisks(ClusterState now, ResolvedSpec vm, VmView view, boolean sharesVolumes) {
        if (vm.disks().isEmpty()
                && vm.extras().volumes().isEmpty()
                && vm.extras().persistentMemory() == null) {
            return vm.booting();
        }
        if (sharesVolumes) {
            // Another VM may be writing to them, so they are saved with that VM or by themselves.
            return keep(now, view, SnapshotOptions.ownDisks())
                    .withVolumes(withoutVolumeContent(vm).extras().volumes());
        }
        if (vm.linux() != null && view.in(VmState.RUNNING)) {
            try {
                return await(snapshotCoordinator.keep(now, vm.name(), new SnapshotOptions(true, true, 0)))
                        .spec();
            } catch (CompletionException e) {
                requireUnchanged(view); // Otherwise the guest hangs, and its disks are still worth saving.
            }
        }
        ResolvedSpec saved = keep(now, view, new SnapshotOptions(false, true, 0));
        // A guest flushes before it sleeps, and the host flushes the disks of a container.
        if (vm.linux() != null
                && view.in(VmState.RUNNING, VmState.PAUSED)
                && vm.hypervisor().driver().has(Capability.SAVE_MEMORY)) {
            String warning = "VM " + vm.name() + (view.in(VmState.PAUSED) ? " is paused and" : "")
                    + " did not flush its file systems, so its latest writes may be missing";
            warnings.add(warning);
            Stream.concat(
                            writableVolumes(vm).stream().map(VolumeMount::name),
                            vm.extras().shares().stream()
                                    .filter(share -> !share.readOnly())
                                    .map(SharedMount::volume))
                    .distinct()
                    .forEach(volume -> volumeWarnings
                            .computeIfAbsent(volume, name -> new ArrayList<>())
                            .add(warning));
        }
        return saved;
    }

    private ResolvedSpec keep(ClusterState now, VmView view, SnapshotOptions how) {
        try {
            return await(snapshotCoordinator.keep(now, view.name(), how)).spec();
        } catch (CompletionException e) {
            requireUnchanged(view);
            throw e;
        }
    }

    /** Fails with CONFLICT if the VM has changed its state or its host, which explains a failure to save it. */
    private void requireUnchanged(VmView before) {
        VmView after = settledView(current(), before.name());
        if (!after.state().equals(before.state())
                || after.sinceMs() != before.sinceMs()
                || after.epoch() != before.epoch()) {
            throw new ClusterException(ErrorCode.CONFLICT, "its state keeps changing");
        }
    }

    private static List<VolumeMount> writableVolumes(ResolvedSpec vm) {
        return vm.extras().volumes().stream().filter(mount -> !mount.readOnly()).toList();
    }

    private static ResolvedSpec withoutVolumeContent(ResolvedSpec vm) {
        return vm.withVolumes(
                vm.extras().volumes().stream().map(mount -> mount.now(null)).toList());
    }

    private void addSnapshot(ResolvedSpec vm) {
        String stem = vm.name().substring(0, Math.min(vm.name().length(), SNAPSHOT_STEM_CHARS)) + "-backup";
        String name = stem;
        for (int n = 2;
                entries.containsKey(Kind.SNAPSHOTS.key(name)) || entries.containsKey(Kind.BASES.key(name));
                n++) {
            name = stem + "-" + n;
        }
        ResolvedSpec whole = vm.withVolumes(
                vm.extras().volumes().stream().map(this::withSavedContent).toList());
        String made = Instant.now().truncatedTo(ChronoUnit.MILLIS).toString();
        entries.put(
                Kind.SNAPSHOTS.key(name),
                Kind.SNAPSHOTS.write(SnapshotEntry.builder()
                        .spec(whole)
                        .made(made)
                        .message("from a cluster backup")
                        .build()
                        .marked(SnapshotEntry.BACKUP, true)));
        if (!stopped.containsKey(vm.name())) {
            warnings.add("VM " + vm.name() + " mounts a host directory, so a restore does not start it."
                    + " It is restored only as snapshot " + name + ", without its rules or memory checkpoints"
                    + (clusterState.vms().get(vm.name()).deployment().isEmpty()
                            ? ""
                            : ". A deploy creates the VM with fresh disks and its restored volumes"));
        }
    }

    private VolumeMount withSavedContent(VolumeMount mount) {
        BackupState.Volume saved = volumes.get(mount.name());
        return mount.readOnly() || saved == null
                ? mount
                : mount.now(saved.content()).sized(saved.entry().sizeMib());
    }

    private void saveVolume(String name) {
        ClusterState now = current();
        VolumeEntry volume = VolumeRules.find(now, name);
        addVolume(
                now,
                name,
                volume.unfilled() != null
                        ? volume.origin()
                        : await(contents.read(now, name)).content());
    }

    private void addVolume(ClusterState now, String name, String content) {
        VolumeEntry volume = VolumeRules.find(now, name);
        volumes.put(name, new BackupState.Volume(volume.movedTo(now.hostName(volume.host())), content, null));
    }

    private ClusterState current() {
        return await(stateCache.current());
    }

    private static <T> T await(CompletionStage<T> stage) {
        return stage.toCompletableFuture().join();
    }
}
