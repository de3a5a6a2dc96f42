package dev.stardust.vm.machine.dedup;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.chunk.volume.OverlayFiles;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.storage.DiskTask;
import dev.stardust.vm.worker.protocol.WorkerException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/** Deduplicates the writes of this host's VMs in the background. Disks take turns, one batch at a time. */
public final class Deduplicator implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Deduplicator.class);
    private static final long TICK_MS = 1_000;

    /** Superseded chunks may take a twentieth of the file system. */
    private static final int GARBAGE_DIVISOR = 20;

    /** The VM has stopped. */
    private static final Set<WorkerException.Code> EXPECTED =
            Set.of(WorkerException.Code.NO_SUCH_VM, WorkerException.Code.LOST);

    private final StateCache stateCache;
    private final ChunkNode chunks;
    private final HostDisks disks;
    private final HostedVms vms;
    private final GarbageBudget garbage;
    private final Lane lane = Background.shared().lane("dedup");

    /** By disk label. */
    private final Map<String, Observation> observed = new HashMap<>();

    private long scannedNs = System.nanoTime();

    /** Tracks a disk by the modification time of its top layer, so that an idle disk is not opened again. */
    private static final class Observation {
        private FileTime modified;
        private long sinceNs;
        private boolean enabled;
        private boolean done;
        private boolean failing;

        /** Returns for how many milliseconds the disk has been unchanged, at least. */
        long update(FileTime latest, boolean nowEnabled) {
            if (!latest.equals(modified) || enabled != nowEnabled) {
                enabled = nowEnabled;
                modified = latest;
                sinceNs = System.nanoTime();
                done = false;
            }
            return elapsedMs(sinceNs);
        }
    }

    /** Starts the background work. Only Linux can free the space of deduplicated blocks. */
    public Deduplicator(StateCache stateCache, ChunkNode chunks, HostDisks disks, HostedVms vms) {
        this.stateCache = stateCache;
        this.chunks = chunks;
        this.disks = disks;
        this.vms = vms;
        garbage = new GarbageBudget(
                chunks.store().collector()::epoch,
                chunks.store().collector()::collectedEpoch,
                this::requestCollection,
                chunks.store().mover().homePath().toFile().getTotalSpace() / GARBAGE_DIVISOR);
        if (HostSystem.IS_LINUX) {
            lane.every(TICK_MS, "deduplicating disks", this::scanIfDue);
        }
    }

    private static long elapsedMs(long sinceNs) {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - sinceNs);
    }

    private void requestCollection() {
        stateCache
                .change(
                        "requesting garbage collection",
                        state -> new Change<>(List.of(), List.of(Kind.GARBAGE.put("dedup", true)), null))
                .toCompletableFuture()
                .join();
    }

    private boolean isOn() {
        ClusterState state = stateCache.now();
        return !lane.isShutdown() && ClusterSetting.DEDUP.isOn(state);
    }

    /** A pass would compete with the move, whose target has been told the disk's chunks already. */
    private boolean isLeaving(Candidate disk) {
        return stateCache.now().goingTo(disk.vm().name()).isPresent();
    }

    private boolean isDue() {
        return elapsedMs(scannedNs) >= ClusterSetting.DEDUP_AFTER.ms(stateCache.now()) / 2;
    }

    private void scanIfDue() {
        if (!isDue() || !isOn()) {
            return;
        }
        scannedNs = System.nanoTime();
        List<Candidate> pending = candidates();
        observed.keySet().retainAll(pending.stream().map(Candidate::label).collect(Collectors.toSet()));
        do {
            pending.removeIf(disk -> !isOn() || !visit(disk));
        } while (!pending.isEmpty() && !isDue());
        garbage.report();
    }

    private List<Candidate> candidates() {
        try {
            return Candidate.among(vms.all());
        } catch (IOException e) {
            throw new UncheckedIOException(Causes.text(e), e);
        }
    }

    /** Returns whether the disk may have another batch. */
    private boolean visit(Candidate disk) {
        Observation seen = observed.computeIfAbsent(disk.label(), label -> new Observation());
        try (DiskTask task = new DiskTask()) {
            vms.admit(disk.vm().name(), task);
            disk.volume().ifPresent(mount -> disks.volumes().holds().admit(mount.name(), task));

            try {
                boolean more = deduplicate(disk, seen, task);
                seen.failing = false;
                return more;
            } catch (IOException | RuntimeException e) {
                task.check();
                report(disk, seen, Causes.of(e));
            }
        } catch (CancellationException e) {
            LOG.debug("deduplication of {} was cancelled", disk.label());
        }
        return false;
    }

    private static void report(Candidate disk, Observation seen, Throwable cause) {
        boolean expected = cause instanceof NoSuchFileException
                || (cause instanceof WorkerException e && EXPECTED.contains(e.code()));
        LOG.atLevel(expected || seen.failing ? Level.DEBUG : Level.INFO)
                .log("cannot deduplicate {} now, and will retry: {}", disk.label(), Causes.text(cause));
        seen.failing |= !expected;
    }

    private boolean deduplicate(Candidate disk, Observation seen, DiskTask task) throws IOException {
        DiskLayers files = task.step(() -> disks.layers(disk.vm(), disk.index(), 0));
        if (!disk.enabled() && OverlayFiles.active(files).isEmpty()) {
            return false;
        }
        Path top = files.delta(files.top());
        long afterMs = ClusterSetting.DEDUP_AFTER.ms(stateCache.now());
        boolean idle = seen.update(Files.getLastModifiedTime(top), disk.enabled()) >= afterMs;
        HostedVms.Vm vm = seen.done ? null : vms.find(disk.vm().name()).orElse(null);
        if (vm == null
                || isLeaving(disk)
                || !vm.spec().equals(disk.vm())
                || (vm.stopped() ? !idle : vm.machine() == null)) {
            return false;
        }
        DiskOwner owner = vm.stopped() ? open(files, task) : new DiskOwner.Worker(vm.machine(), disk.serial(), afterMs);
        DedupPass pass = new DedupPass(
                chunks,
                disks,
                task,
                Long.parseLong(ClusterSetting.DEDUP_RATE.in(stateCache.now())) << 20,
                () -> isOn() && !isLeaving(disk));
        boolean postponed = garbage.isExhausted() || pass.lacksSpace();
        try {
            boolean more = pass.run(files, owner, postponed || !disk.enabled());
            seen.done = idle && !more && !postponed;
            if (vm.stopped()) {
                seen.modified = task.step(() -> Files.getLastModifiedTime(top)); // Only the pass has changed it.
            }
            return more;
        } finally {
            garbage.add(pass.garbageBytes());
        }
    }

    private DiskOwner open(DiskLayers files, DiskTask task) throws IOException {
        MachineDisk disk = task.open(
                () -> MachineDisk.open(files, MachineDisk.BaseLayer.of(chunks.tier()), MachineDisk.Use.WRITE));
        return new DiskOwner.Node(disk.deduplication());
    }

    @Override
    public void close() {

        lane.shutdown(); // Cancels the running pass.
        lane.finish();
    }
}
