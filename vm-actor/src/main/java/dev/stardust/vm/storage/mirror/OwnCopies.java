package dev.stardust.vm.storage.mirror;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.chunk.volume.SharedMaps;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.state.Mirrors;
import dev.stardust.vm.state.ReplicaEntry;
import dev.stardust.vm.state.VolumeSnapshot;
import dev.stardust.vm.storage.mirror.core.CopyPlan;
import dev.stardust.vm.storage.mirror.core.CopyRecord;
import dev.stardust.vm.worker.mirror.CopyPaths;
import dev.stardust.vm.worker.mirror.DirtyRegionFile;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** Finds, creates, moves and deletes this host's copies of one mirror. The caller closes their sessions first. */
record OwnCopies(String name, MirrorContext context, Plans plans) {
    /** A copy with its files. */
    record Found(CopyRecord record, CopyPaths paths, boolean atHome) {}

    CopyPaths home() {
        return context.files().home(name);
    }

    List<Found> all() throws IOException {
        List<Found> found = new ArrayList<>();
        for (CopyRecord record : context.records().of(name)) {
            CopyPaths paths = context.files().locate(record).orElse(null);
            if (paths != null) {
                boolean failed = paths.hasFailed();
                if (failed) {
                    context.records().update(name, record.id(), CopyRecord::failed);
                }
                found.add(new Found(failed ? record.failed() : record, paths, paths.equals(home())));
            }
        }
        return found;
    }

    Optional<Found> find(String id) throws IOException {
        return all().stream().filter(copy -> copy.record.id().equals(id)).findFirst();
    }

    Optional<Found> atHome() throws IOException {
        return all().stream().filter(Found::atHome).findFirst();
    }

    /** Makes the disk at home a copy, which no entry lists yet. */
    Found identifyHome() throws IOException {

        CopyRecord record = CopyRecord.first(MirrorContext.newCopyId(), name, 0);
        context.records().store(record);
        CopyFiles.identify(home(), record.id());
        return new Found(record, home(), true);
    }

    /** Creates the mirror's entry with the copy at home as its primary, unless the disk is not wanted here. */
    boolean register(Found copy) throws IOException {
        Optional<String> unwritten = unwrittenOrigin(copy.paths);
        return context.change("replicating " + DiskReplicas.describe(name), state -> {
            if (state.find(Kind.MIRRORS, name).isPresent()
                    || !Mirrors.owner(state, name).equals(Optional.of(context.self()))) {
                return new Change<>(List.of(), List.of(), false);
            }
            MirrorEntry entry = firstEntry(state, copy.record.id());
            List<Op> ops = new ArrayList<>(Mirrors.put(state, name, entry));
            // Until a standby is in sync, a failover starts from the origin.
            unwritten
                    .filter(origin -> entry.minCopies() > 1
                            && state.find(Kind.REPLICAS, name).isEmpty())
                    .ifPresent(origin -> ops.add(Kind.REPLICAS.put(name, ReplicaEntry.of(context.self(), origin))));
            // A later VM that does not ask for replication must not take it away.
            state.find(Kind.VOLUMES, name)
                    .filter(volume -> volume.replicated() == null)
                    .ifPresent(volume -> ops.add(Kind.VOLUMES.put(name, volume.withDurability(true, null))));
            return new Change<>(Mirrors.unchanged(state, name), ops, true);
        });
    }

    private MirrorEntry firstEntry(ClusterState state, String id) {
        MirrorEntry alone = MirrorEntry.of(Mirrors.era(state), state.revision(), id, context.self());
        CopyPlan plan = plans.of(state, alone);
        return alone.startingWith(plan.minCopies(), plan.applyTo(alone.copies(), id, MirrorContext::newCopyId));
    }

    private Optional<String> unwrittenOrigin(CopyPaths paths) throws IOException {
        ChunkId origin = SharedMaps.rootOf(paths.extents());
        if (origin.isZero() || !CopyFiles.isFree(paths, false)) {
            return Optional.empty();
        }
        try (MachineDisk disk = context.files().open(paths, MachineDisk.Use.READ)) {
            return disk.writtenBlocks().isEmpty() ? Optional.of(origin.hex()) : Optional.empty();
        }
    }

    /** Moves a copy out of the way of the volume's or the VM's other files. */
    void moveToStandby(Found copy) throws IOException {
        context.files().move(copy.paths, context.files().standby(copy.record.id()));
    }

    /** Replaces the disk at home. A copy there is moved away, so that it gets the fate that it is due. */
    void moveHome(Found copy) throws IOException {
        vacateHome();
        context.files().move(copy.paths, home());
        identifyVolume();
    }

    void preview(Found copy) throws IOException {
        vacateHome();
        context.files().preview(copy.paths, home());
        identifyVolume();
    }

    private void identifyVolume() throws IOException {
        if (DiskReplicas.parse(name).isEmpty()) {
            context.host().identify(name);
        }
    }

    private void vacateHome() throws IOException {
        Optional<Found> other = atHome();
        if (other.isPresent()) {
            moveToStandby(other.get());
        }
        setAsideLeftover();
        // A recovery can bring back the entry of a mirror that has since become an ordinary disk.
        boolean recovered = context.stateCache()
                .now()
                .find(Kind.MIRRORS, name)
                .filter(entry -> entry.forkedAt() != 0)
                .isPresent();
        if (recovered && Files.exists(home().delta()) && !home().isMirrored()) {
            save(home(), MirrorContext.newCopyId());
        }
    }

    /** Moves the directory of an earlier volume with this name out of the way. */
    void setAsideLeftover() throws IOException {
        if (DiskReplicas.parse(name).isEmpty()) {
            context.host().setAsideLeftover(name);
        }
    }

    /** Deletes a record and its standby directory. Files at home become an ordinary disk. */
    void delete(CopyRecord record) throws IOException {
        if (context.files().locate(record).equals(Optional.of(home()))) {
            CopyFiles.disown(home());
        }
        context.files().delete(context.files().standby(record.id()));
        context.records().delete(record);
    }

    /** Makes the files at home an ordinary disk, unless they are a known copy. A disk of another image has the same home. */
    void disownUnknown() throws IOException {
        if (DirtyRegionFile.copyOf(home().dirtyRegions())
                .filter(context.records().ids()::contains)
                .isEmpty()) {
            CopyFiles.disown(home());
        }
    }

    /** Saves a copy as a volume snapshot, because it may have writes that the cluster has continued without. */
    void save(CopyPaths paths, String id) throws IOException {
        String volume = DiskReplicas.parse(name)
                .map(disk -> disk.vm() + "-disk-" + disk.number())
                .orElse(name);
        String snapshot = volume + "@diverged-" + id.substring(0, 8);
        var lease = context.files().chunks().store().lease();
        try (lease) {
            VolumeSnapshot content = VolumeSnapshot.now(
                    context.host().seal(paths.layers()), Math.toIntExact(CopyFiles.sizeBytes(paths) >> 20));
            context.change(
                    "saving a copy of " + DiskReplicas.describe(name),
                    state -> new Change<>(List.of(), List.of(Kind.VOLUME_SNAPSHOTS.put(snapshot, content)), true));
        }
        context.host()
                .report(
                        name,
                        "a copy may have writes that the recovered cluster lacks, so it was saved as volume snapshot "
                                + snapshot);
    }
}
