package dev.stardust.ops.routes;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.cluster.security.keys.KeyEntries;
import dev.stardust.ops.member.Member;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.MemoryEntry;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SnapshotEntry;
import dev.stardust.vm.catalog.SpecChange;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.catalog.VolumeEntry;
import dev.stardust.vm.spec.Keeping;
import dev.stardust.vm.spec.VolumeMount;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;

/**
 * Stores the current content of all VM disks and volumes as chunks, and describes the cluster for a backup. A VM's disks
 * and volumes are from one point in time. Blocks; the caller must hold back garbage collection.
 */
final class BackupCapture {
    private static final int SNAPSHOT_STEM_CHARS = 28;

    private final Member member;
    private final VolumeContents contents;
    private final boolean partial;
    private final Picture picture;
    private final Map<String, String> entries = new TreeMap<>();
    private final Map<String, BackupState.Volume> volumes = new TreeMap<>();
    private final Map<String, VmEntry> vms = new TreeMap<>();
    private final List<String> warnings = new ArrayList<>();
    private boolean incomplete;

    /** With {@code partial}, content that cannot be read is reported instead of failing the backup. */
    BackupCapture(Member member, boolean partial) {
        this.member = member;
        this.contents = new VolumeContents(() -> member);
        this.partial = partial;
        picture = current();
    }

    void run() {
        RegistryState state = member.registry().now();
        state.under("").stream()
                .filter(entry -> BackupState.isPortable(entry.key()))
                .forEach(entry -> entries.put(entry.key(), entry.value()));
        picture.vms().forEach((name, vm) -> {
            if (vm.passing() == null) {
                attempt(Kind.VMS, name, "VM " + name, () -> saveVm(name));
            }
        });
        for (String name : picture.volumes().keySet()) {
            if (!volumes.containsKey(name)) {
                attempt(Kind.VOLUMES, name, "volume " + name, () -> saveVolume(name));
            }
        }
    }

    BackupState state() {
        picture.all(Kind.MEMORIES).keySet().stream()
                .filter(vm -> !vms.containsKey(vm))
                .forEach(vm -> entries.remove(Kind.MEMORIES.key(vm)));
        return new BackupState(
                entries, volumes, vms, KeyEntries.id(member.registry().now()).orElse(null), warnings);
    }

    boolean isIncomplete() {
        return incomplete;
    }

    private void attempt(Kind<?> kind, String name, String what, Runnable save) {
        try {
            save.run();
        } catch (ClusterException | CompletionException e) {
            if (current().find(kind, name).isEmpty()) {
                return; // It was removed during the backup.
            }
            reportUnreadable(what, e);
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
        incomplete = true;
        warnings.add("the backup lacks " + what + ": " + Causes.text(cause));
    }

    private void saveVm(String name) {
        Picture now = current();
        VmEntry vm = now.require(Kind.VMS, "VM", name);
        boolean runs = await(member.hostDesk().look(now.requireAlive(name), name))
                .filter(VmView::toRun)
                .isPresent();
        ResolvedSpec saved = saveDisks(now, vm.spec());
        if (!current().require(Kind.VMS, "VM", name).spec().isSameVm(vm.spec())) {
            throw new ClusterException(ErrorCode.CONFLICT, "it was recreated during the backup");
        }
        for (VolumeMount mount : saved.extras().volumes()) {
            // A stopped VM may share its volume with a running one.
            if (runs && !mount.readOnly() && mount.content() != null) {
                addVolume(now, mount.name(), mount.content());
            }
        }
        if (runs
                && vm.spec().extras().folders().isEmpty()
                && vm.asMade().spec().extras().folders().isEmpty()) {
            MemoryEntry.of(now, vm.spec())
                    .ifPresent(memory -> entries.put(Kind.MEMORIES.key(name), Kind.MEMORIES.write(memory)));
            VmEntry moved = FailoverPlan.onSavedDisks(vm, saved).confirmed();
            // The volumes are restored before their VMs.
            vms.put(
                    name,
                    moved.with(moved.spec()
                            .withVolumes(moved.spec().extras().volumes().stream()
                                    .map(mount -> mount.now(null))
                                    .toList())));
        } else {
            addSnapshot(SpecChange.namingImages(saved, vm), runs ? "mounts a host directory" : "is not running");
        }
    }

    private ResolvedSpec saveDisks(Picture now, ResolvedSpec vm) {
        if (vm.disks().isEmpty()
                && vm.extras().volumes().isEmpty()
                && vm.extras().persistentMemory() == null) {
            return vm.booting();
        }
        try {
            return await(member.snapshots().keep(now, vm.name(), new Keeping(vm.linux() != null, true, 0)))
                    .spec();
        } catch (CompletionException e) {
            ResolvedSpec saved = await(member.snapshots().keep(now, vm.name(), new Keeping(false, true, 0)))
                    .spec();
            warnings.add("VM " + vm.name() + " did not flush its file systems, so its latest writes may be missing");
            return saved;
        }
    }

    /** A host can create a VM only by starting it, so a VM that must not start becomes a snapshot. */
    private void addSnapshot(ResolvedSpec vm, String reason) {
        String stem = vm.name().substring(0, Math.min(vm.name().length(), SNAPSHOT_STEM_CHARS)) + "-backup";
        String name = stem;
        for (int n = 2;
                entries.containsKey(Kind.SNAPSHOTS.key(name)) || entries.containsKey(Kind.BASES.key(name));
                n++) {
            name = stem + "-" + n;
        }
        String made = Instant.now().truncatedTo(ChronoUnit.MILLIS).toString();
        entries.put(
                Kind.SNAPSHOTS.key(name),
                Kind.SNAPSHOTS.write(new SnapshotEntry(vm, made, "from a cluster backup", null, 0, 0)
                        .marked(SnapshotEntry.BACKUP, true)));
        warnings.add("VM " + vm.name() + " " + reason + ", so it is restored as snapshot " + name
                + ", without its deployment, rules or memory checkpoints");
    }

    private void saveVolume(String name) {
        Picture now = current();
        VolumeEntry volume = VolumeRoutes.find(now, name);
        addVolume(
                now,
                name,
                volume.unfilled() != null
                        ? volume.origin()
                        : await(contents.read(now, name)).content());
    }

    private void addVolume(Picture now, String name, String content) {
        VolumeEntry volume = VolumeRoutes.find(now, name);
        volumes.put(name, new BackupState.Volume(volume.movedTo(now.hostName(volume.host())), content));
    }

    private Picture current() {
        return await(member.catalog().current());
    }

    private static <T> T await(CompletionStage<T> stage) {
        return stage.toCompletableFuture().join();
    }
}
