package dev.stardust.vm.storage.mirror;

import dev.stardust.chunk.volume.SharedMaps;
import dev.stardust.cluster.kv.Change;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.state.MirrorEntry.Copy;
import dev.stardust.vm.state.Mirrors;
import dev.stardust.vm.state.StaleDisks;
import dev.stardust.vm.state.VolumeEntry;
import dev.stardust.vm.storage.mirror.MirrorHost.Use;
import dev.stardust.vm.storage.mirror.OwnCopies.Found;
import dev.stardust.vm.storage.mirror.core.CopyDuty;
import dev.stardust.vm.storage.mirror.core.CopyPlan;
import dev.stardust.vm.storage.mirror.core.CopyRecord;
import dev.stardust.vm.worker.mirror.CopyPaths;
import dev.stardust.vm.worker.mirror.MirrorMessage.Hello;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Brings this host's part in one mirror in line with the cluster state: which copy it has, where the copy's files are,
 * and whether it is the primary or a standby. Methods block. Only one thread at a time may call them.
 */
final class MirrorRole {

    /** The number of callers that use the files at home. Background work leaves the files alone meanwhile. */
    final AtomicInteger holds = new AtomicInteger();

    final AtomicInteger scrubs = new AtomicInteger();
    final OwnCopies copies;
    final MirrorTraffic traffic;

    /** The VM that last used the disk on this host, or null. */
    volatile String writer;

    private final String name;
    private final MirrorContext context;
    private final Plans plans;
    private final StandbyPreparation preparation;
    private final Runnable wake;
    private final SessionBackoff backoff = new SessionBackoff(System::nanoTime);
    private volatile PrimarySession primary;
    private StandbySession standby;

    /** Whether this host has become the primary since its last session. */
    private boolean tookOver;

    private boolean mayBeDirty = true;

    MirrorRole(String name, MirrorContext context, Runnable wake, Runnable progress) {
        this.name = name;
        this.context = context;
        this.wake = wake;
        plans = new Plans(name, context.planner());
        copies = new OwnCopies(name, context, plans);
        traffic = new MirrorTraffic(name, context);
        preparation = new StandbyPreparation(name, context, traffic, progress);
        writer = DiskReplicas.parse(name).map(DiskReplicas.Disk::vm).orElse(null);
    }

    /** Any thread may call this. */
    Optional<PrimarySession> primary() {
        return Optional.ofNullable(primary).filter(session -> !session.isClosed());
    }

    Use use() throws IOException {
        return writer == null ? Use.NONE : context.host().useOf(writer, name);
    }

    /**
     * Takes the steps that are due.
     *
     * @param demanded whether the caller holds the files at home, and needs the data there
     */
    void reconcile(ClusterState state, boolean demanded) throws IOException {
        if (primary != null && primary.isClosed()) {
            backoff.ended();
            closePrimary();
        }
        boolean undisturbed = demanded || holds.get() == 0;
        MirrorEntry entry = state.find(Kind.MIRRORS, name).orElse(null);
        if (entry == null) {
            closeSessions();
            if (undisturbed) {
                adopt(state);
            }
        } else if (correct(state, entry, undisturbed) || !entry.isCurrent(Mirrors.era(state))) {
            return;
        } else {
            follow(state, entry, demanded);
        }
        if (undisturbed) {
            discardUnlisted(context.stateCache().now());
        }
    }

    private boolean owns(ClusterState state) {
        return Mirrors.owner(state, name).equals(Optional.of(context.self()));
    }

    /** Gives a copy at home an entry, also if a recovery has lost it. Converts a replicated volume that is not in use. */
    private void adopt(ClusterState state) throws IOException {
        Optional<Found> home = copies.atHome();
        if (home.isPresent()
                && wasDeleted(state, home.get().record())
                && wasDeleted(context.current(), home.get().record())) {
            copies.delete(home.get().record());
        }
        if (!owns(state)) {
            return;
        }
        if (copies.atHome().isPresent()) {
            copies.setAsideLeftover();
        }
        if (copies.atHome().isPresent() || (holds.get() == 0 && isConvertible(state))) {
            begin();
        }
    }

    /** Whether a copy's mirror had an entry, which no recovery can have lost. A namesake must not inherit such a copy. */
    private boolean wasDeleted(ClusterState state, CopyRecord record) {
        return state.find(Kind.MIRRORS, name).isEmpty()
                && record.inSyncAt() != 0
                && MirrorEntry.eraOf(record.inSyncAt()) == Mirrors.era(state);
    }

    private boolean isConvertible(ClusterState state) throws IOException {
        if (!awaitsMirror(state, name, context.self())
                || use() == Use.ACTIVE
                || !CopyFiles.isFree(copies.home(), false)) {
            return false;
        }
        context.host().setAsideLeftover(name);
        context.host().restoreReplica(name);
        return Files.exists(copies.home().delta());
    }

    /** Whether a volume of a host is replicated, but has no mirror although it could. */
    static boolean awaitsMirror(ClusterState state, String name, String host) {
        VolumeEntry volume = state.volumes().get(name);
        return volume != null
                && volume.host().equals(host)
                && volume.unfilled() == null
                && (volume.replicated() != null
                        || state.find(Kind.REPLICAS, name).isPresent())
                && state.find(Kind.MIRRORS, name).isEmpty()
                && Mirrors.targets(state, name).isEmpty();
    }

    /** Makes the disk at home the first copy of a mirror. */
    void begin() throws IOException {
        Optional<Found> present = copies.atHome();
        tookOver = copies.register(present.isPresent() ? present.get() : copies.identifyHome());
        mayBeDirty = true;
        wake.run();
    }

    /** Returns whether the entry needed a correction. */
    private boolean correct(ClusterState state, MirrorEntry entry, boolean undisturbed) throws IOException {
        long era = Mirrors.era(state);
        if (entry.awaitsReport(era, context.self())) {
            closeSessions();
            for (CopyRecord record : context.records().of(name)) {
                context.records().store(record.promising(MirrorEntry.firstOf(era)));
            }
        }
        List<Found> found = copies.all();
        if (entry.isCurrent(era) && mayOnlySeemLost(entry, found, undisturbed)) {
            return false;
        }
        Set<String> awaited = state.isGathering() ? state.hosts().keySet() : state.living();
        Optional<MirrorEntry> next = CopyDuty.correction(
                entry, era, context.self(), found.stream().map(Found::record).toList(), awaited);
        if (next.isEmpty()) {
            return false;
        }
        closeSessions();
        boolean changed = context.change(
                "reporting the copy of " + DiskReplicas.describe(name),
                now -> Mirrors.replace(now, name, entry, next.get()));
        if (changed && entry.isCurrent(era)) {
            context.host().report(name, "its copy on " + state.hostName(context.self()) + " is lost or damaged");
        }
        wake.run();
        return true;
    }

    /** Files at home are renamed while they are in use. The files of the last copy may be on a disk that is not mounted. */
    private boolean mayOnlySeemLost(MirrorEntry entry, List<Found> found, boolean undisturbed) throws IOException {
        Optional<Copy> own = entry.copyOn(context.self());
        boolean missing = own.isPresent()
                && context.records().find(name, own.get().id()).isPresent()
                && found.stream()
                        .noneMatch(copy -> copy.record().id().equals(own.get().id()));
        return missing
                && (!undisturbed
                        || (holds.get() == 0 && use() == Use.ACTIVE)
                        || entry.inSyncHosts().equals(List.of(context.self())));
    }

    private void follow(ClusterState state, MirrorEntry entry, boolean demanded) throws IOException {
        Optional<Copy> listed = entry.copyOn(context.self());
        Found own = listed.isEmpty() ? null : copies.find(listed.get().id()).orElse(null);
        String owner = Mirrors.owner(state, name).orElse(null);
        boolean owns = context.self().equals(owner);
        if (owns && (listed.isEmpty() || (own != null && !own.atHome()))) {
            failWriter();
        }
        if (own != null && Mirrors.adoptUnused(state, name, context.self()).answer()) {
            adoptUnused();
        }
        if (own == null || owner == null || !entry.shouldLead(context.self(), owner, state.living())) {
            closePrimary();
            if (own != null && own.atHome() && (demanded || holds.get() == 0) && mayVacate(state)) {
                copies.moveToStandby(own);
            }

        } else if (owns && !own.atHome() && wantsHome(demanded)) {
            closeSessions();
            if (takeOver(own.record().id()).isPresent()) {
                copies.moveHome(own);
                wake.run();
            }
        } else {
            lead(state, entry, own, owns);
        }
    }

    /** A guest whose files are no longer a copy could never flush again. */
    private void failWriter() throws IOException {
        CopyPaths home = copies.home();
        if (holds.get() == 0
                && use() == Use.ACTIVE
                && !home.isIncoming()
                && Files.exists(home.socket(context.files().vmDirectory(writer)))) {
            context.host()
                    .failVm(
                            writer,
                            "this host's copy of " + DiskReplicas.describe(name)
                                    + " is damaged or outdated. The next start uses the data of a standby");
        }
    }

    private void adoptUnused() throws IOException {
        if (context.change("taking over volume " + name, now -> Mirrors.adoptUnused(now, name, context.self()))) {
            String host = context.stateCache().now().hostName(context.self());
            context.host().report(name, "has moved to its standby host " + host + ", because its own host is down");
        }
    }

    /** The files that a VM has left behind in a failover are saved as a snapshot first. */
    private boolean mayVacate(ClusterState state) throws IOException {
        return Mirrors.usersOf(state, name).stream().noneMatch(vm -> StaleDisks.isOn(state, context.self(), vm))
                && (owns(state) || holds.get() > 0 || use() != Use.ACTIVE)
                && CopyFiles.isFree(copies.home(), true);
    }

    private boolean wantsHome(boolean demanded) throws IOException {
        if (demanded || copies.home().isIncoming()) {
            // The lock of a preview is that of the standby session.
            return copies.home().isIncoming() || CopyFiles.isFree(copies.home(), false);
        }
        Use use = use();
        boolean hasDirectory = DiskReplicas.parse(name).isEmpty() || use == Use.IDLE;
        return holds.get() == 0 && use != Use.ACTIVE && hasDirectory && CopyFiles.isFree(copies.home(), true);
    }

    private void lead(ClusterState state, MirrorEntry entry, Found own, boolean owns) throws IOException {
        if (primary != null && primary.hasWorker()) {
            if (!owns) {
                closePrimary();
            }
            return;
        }
        if (owns && own.atHome() && writer != null && primary == null) {
            Optional<SourceChannel> worker =
                    SourceChannel.toWorker(own.paths().socket(context.files().vmDirectory(writer)));
            if (worker.isPresent()) {
                start(own, worker.get());
                return;
            }
        }
        boolean allAlive = entry.copies().stream().map(Copy::host).allMatch(state.living()::contains);
        boolean hasWork = needsRepair(state, entry, own) || (allAlive && isDirty(own));
        if (primary != null) {
            if (!hasWork && (primary.isSettled() || !allAlive)) {
                closePrimary();
            }
        } else if (hasWork && (!own.atHome() || isIdleAtHome(owns))) {
            closeSessions();
            start(own, new NodeSource(context.files(), own.paths()));
        }
    }

    private boolean isIdleAtHome(boolean owns) throws IOException {
        return holds.get() == 0 && (!owns || use() != Use.ACTIVE) && CopyFiles.isFree(copies.home(), false);
    }

    private boolean needsRepair(ClusterState state, MirrorEntry entry, Found own) {
        CopyPlan plan = plans.of(state, entry);
        return scrubs.get() > 0
                || !own.record().id().equals(entry.primary())
                || plan.changes(entry)
                || !entry.stalled().isEmpty()
                || entry.copies().stream()
                        .anyMatch(copy -> !copy.inSync() && plan.alive().contains(copy.host()));
    }

    private boolean isDirty(Found own) throws IOException {
        mayBeDirty = (mayBeDirty || primary != null) && CopyFiles.isDirty(own.paths());
        return mayBeDirty;
    }

    private void start(Found own, SourceChannel source) throws IOException {
        try {
            backoff.start();
            Optional<MirrorEntry> entry = takeOver(own.record().id());
            if (entry.isPresent()) {
                tookOver = false;
                mayBeDirty = true;
                long sizeBytes = CopyFiles.sizeBytes(own.paths());
                String origin = SharedMaps.rootOf(own.paths().extents()).hex();
                primary = new PrimarySession(name, context, plans, traffic, entry.get(), source, sizeBytes, wake);
                primary.start(origin);
            }
        } finally {
            if (primary == null) {
                source.close();
            }
        }
    }

    /** Raises the generation, which voids the proposals of every earlier session. Empty if another host should lead. */
    private Optional<MirrorEntry> takeOver(String id) throws IOException {
        Optional<MirrorEntry> taken = context.stateCache()
                .now()
                .find(Kind.MIRRORS, name)
                .filter(entry -> tookOver && id.equals(entry.primary()));
        if (taken.isEmpty()) {
            taken = context.change("taking over " + DiskReplicas.describe(name), now -> {
                Optional<MirrorEntry> next = now.find(Kind.MIRRORS, name)
                        .filter(entry -> entry.isCurrent(Mirrors.era(now))
                                && entry.copy(id).isPresent()
                                && entry.shouldLead(
                                        context.self(), Mirrors.owner(now, name).orElse(""), now.living()))
                        .map(entry -> entry.ledBy(id));
                return new Change<>(
                        Mirrors.unchanged(now, name),
                        next.map(entry -> Mirrors.put(now, name, entry)).orElse(List.of()),
                        next);
            });
        }
        tookOver = taken.isPresent();
        if (tookOver) {
            long generation = taken.get().generation();
            context.records().update(name, id, record -> record.leading(generation));
        }
        return taken;
    }

    /** Whether this host is the primary, and has the data at home. */
    boolean isHome(MirrorEntry entry) throws IOException {
        return copies.atHome()
                .filter(copy -> copy.record().id().equals(entry.primary()))
                .isPresent();
    }

    private void discardUnlisted(ClusterState seen) throws IOException {
        long era = Mirrors.era(seen);
        for (CopyRecord record : context.records().of(name)) {
            if (CopyDuty.status(seen.find(Kind.MIRRORS, name), era, record) == CopyDuty.Outcome.KEEP) {
                continue;
            }
            Found copy = copies.find(record.id()).orElse(null);
            boolean atHome = copy != null && copy.atHome();
            if (atHome && (seen.find(Kind.MIRRORS, name).isEmpty() || !mayVacate(seen))) {
                continue; // Without an entry, the files are those of an ordinary volume or VM.
            }
            ClusterState now = context.current();
            CopyDuty.Outcome status = CopyDuty.status(now.find(Kind.MIRRORS, name), Mirrors.era(now), record);
            if (status == CopyDuty.Outcome.KEEP) {
                continue;
            }
            if (atHome) {
                copies.moveToStandby(copy);
                wake.run();
            } else {
                closeStandby();
                if (status == CopyDuty.Outcome.SAVE && copy != null) {
                    copies.save(copy.paths(), record.id());
                }
                copies.delete(record);
            }
        }
    }

    /** Accepts a primary. The caller must run the session. Throws with the reason for a refusal. */
    Found accept(Hello hello, StandbySession session) throws IOException {
        copies.all(); // Records the failures that a source has marked.
        Optional<String> refusal = context.records().find(name, hello.copy()).flatMap(record -> record.refusal(hello));
        if (refusal.isPresent()) {
            throw new IOException(refusal.get());
        }
        closeSessions();
        tookOver = false;
        mayBeDirty = true;
        if (copies.find(hello.copy()).isEmpty()) {
            if (context.stateCache()
                    .now()
                    .find(Kind.MIRRORS, name)
                    .filter(entry -> CopyDuty.mayCreate(entry, hello))
                    .isEmpty()) {
                wake.run();
                throw new IOException(hello.creates() ? "it follows a newer primary" : "it has lost its copy");
            }
            preparation.create(hello);
        }
        Found copy = copies.find(hello.copy()).orElseThrow();
        if (copy.atHome()) {
            if (holds.get() > 0 || !mayVacate(context.stateCache().now())) {
                throw new IOException("a VM has yet to release its copy");
            }
            copies.moveToStandby(copy);
            copy = copies.find(hello.copy()).orElseThrow();
        }
        preparation.adapt(hello, copy);
        context.files().loadChunks(copy.paths());
        standby = session;
        return copy;
    }

    /** Closes the node's own use of the files at home. */
    void releaseHome() throws IOException {
        backoff.reset();
        if (primary != null && !primary.hasWorker() && copies.atHome().isPresent()) {
            closePrimary();
        }
    }

    private void closePrimary() {
        if (primary != null) {
            primary.close();
            primary = null;
        }
    }

    private void closeStandby() {
        if (standby != null) {
            standby.close();
            standby = null;
        }
    }

    void closeSessions() {
        closePrimary();
        closeStandby();
    }
}
