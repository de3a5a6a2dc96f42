package dev.stardust.vm.worker.persistent;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.machine.EndCause;
import dev.stardust.hypervisor.machine.ExtensibleMachine;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import dev.stardust.vm.worker.protocol.WorkerException;
import dev.stardust.vm.worker.save.MemoryOps;
import dev.stardust.vm.worker.save.RejectedSaveException;
import dev.stardust.vm.worker.server.EventSink;
import dev.stardust.vm.worker.server.HostedMachine;
import dev.stardust.vm.worker.server.MemoryTransfer;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Serves the persistent memory of one machine: answers the guest, saves periodically, and saves when the guest stops. */
final class MemoryService {
    private static final Logger LOG = LoggerFactory.getLogger(MemoryService.class);

    /** After a request, the pauses start again from the shortest. */
    private static final RetryPolicy POLLING =
            RetryPolicy.every(Duration.ofNanos(500_000)).doublingTo(Duration.ofMillis(20));

    /** Limits the load that a guest's saves put on the disk and the cluster state. */
    private static final long REQUESTED_SAVE_GAP_NS = TimeUnit.MILLISECONDS.toNanos(100);

    private static final int MADV_POPULATE_READ = 22;

    private static final RetryPolicy EXIT_WAIT = RetryPolicy.FAST.withinSeconds(10);
    private static final long REPLICATION_TIMEOUT_NS = TimeUnit.MINUTES.toNanos(2);

    private final HostedMachine vm;
    private final ExtensibleMachine machine;
    private final EventSink events;
    private final MemoryOps.Open opened;
    private final GuestRegions regions;
    private final MemorySaver saver;
    private final SaveTransfer transfer;

    // Guarded by the saver.
    private String problem = "";
    private long savedNs = System.nanoTime();
    private boolean announced;
    private boolean finished;
    private boolean closed;
    private long confirmed;
    private RequestedSave requested;

    /** A save whose response waits for its replica. */
    private record RequestedSave(ControlArea.Request request, long sequence, long sinceNs) {}

    private MemoryService(HostedMachine vm, EventSink events, MemoryOps.Open opened) {
        this.vm = vm;
        this.events = events;
        this.opened = opened;
        machine = vm.machineAs(ExtensibleMachine.class);
        MemoryBlock block = machine.addedMemory().stream()
                .filter(added -> added.kind() == MemoryBlock.Kind.PERSISTENT)
                .findFirst()
                .orElseThrow();
        regions = new GuestRegions(block, opened.settings());
        saver = new MemorySaver(
                machine,
                block,
                regions,
                Path.of(vm.spec().persistent().directory()),
                opened.key(),
                !vm.spec().devices().folders().isEmpty());
        transfer = new SaveTransfer(this, saver, opened.minimum());
        if (vm.spec().hypervisor().has(Capability.SYNC_ON_PAUSE)) {
            saver.beforePause = this::flushDisks;
        }
    }

    /** QEMU syncs its disks when it pauses. Flushing first keeps the pause short. */
    private void flushDisks() {
        for (BlockBackend disk : vm.disks()) {
            try {
                disk.flush();
            } catch (IOException e) {
                LOG.debug("cannot flush a disk of VM {} before a save: {}", vm.name(), e.getMessage());
            }
        }
    }

    static MemoryOps.Report open(HostedMachine vm, EventSink events, MemoryOps.Open request) throws IOException {
        return new MemoryService(vm, events, request).load();
    }

    static MemoryService of(HostedMachine vm) {
        for (MemoryTransfer block : vm.blocks()) {
            if (block instanceof SaveTransfer persistent) {
                return persistent.service;
            }
        }
        throw new WorkerException(WorkerException.Code.CONFLICT, "VM " + vm.name() + " has no persistent memory");
    }

    private MemoryOps.Report load() throws IOException {
        synchronized (saver) {
            if (machine.statusNow().phase() != Phase.CREATED
                    || !vm.beforeDestroy(() -> CompletableFuture.runAsync(this::close))) {
                throw new IOException("the machine of VM " + vm.name() + " is not waiting to start: "
                        + machine.statusNow().reason());
            }
            try {
                if (opened.source() != MemoryOps.Source.MIGRATION) {
                    MemoryLoader.load(saver, opened, vm.spec().boot() != null);
                }
            } catch (RejectedSaveException e) {
                return new MemoryOps.Report(saver.state(), e.getMessage());
            }
            if (vm.spec().boot() != null && regions.borrowedBytes() > 0) {
                reinflateBalloon();
            }
            vm.attach(saver.block, transfer);
            Background.shared().run("memory-" + vm.name(), this::serve);
            return report();
        }
    }

    /** A guest boots with an empty balloon, but the regions still use the memory that they took from it. */
    private void reinflateBalloon() {
        try {
            setBalloon(regions.borrowedBytes());
        } catch (IOException | CompletionException e) {
            LOG.warn("the regions of VM {} exceed its reserve, and cannot grow: {}", vm.name(), Causes.text(e));
        }
    }

    private void serve() {
        for (Retry idle = POLLING.start(); idle.pause(); ) {
            synchronized (saver) {
                if (finished || closed) {
                    return;
                }
                if (saver.file() != null && step()) {
                    idle.reset();
                }
            }
        }
    }

    /** Returns whether the guest has sent a request. A paused guest is being copied, so its memory must not change. */
    private boolean step() {
        Phase phase = machine.statusNow().phase();
        if (phase == Phase.ENDED || phase == Phase.FAILED) {
            finish(); // The node may be down.
        }
        if (phase != Phase.RUNNING) {
            return false;
        }
        if (!announced) {
            announce();
            mapPages();
        }
        if (System.nanoTime() - savedNs
                >= TimeUnit.SECONDS.toNanos(opened.settings().saveEveryS())) {
            regions.compact();
            attempt(false);
        }
        if (requested != null) {
            answerSave();
            return false;
        }
        Optional<ControlArea.Request> request = regions.control().pending();
        request.ifPresent(this::handle);
        return request.isPresent();
    }

    /** The pages were loaded through the memory file, but only mapped pages count towards the VM's memory use. */
    private void mapPages() {
        DirtyBitmap pages = DirtyBitmap.forBytes(saver.block.sizeBytes());
        saver.block.addTouched(pages);
        // Kernels before 5.14 refuse this, and count a page once the guest uses it.
        pages.forEachRun((first, count) -> Libc.C.madvise(
                saver.block.address() + (first << DirtyBitmap.PAGE_SHIFT),
                count << DirtyBitmap.PAGE_SHIFT,
                MADV_POPULATE_READ));
    }

    private void handle(ControlArea.Request request) {
        if (request.operation() != GuestRegions.SAVE) {
            regions.answer(request);
        } else if (System.nanoTime() - savedNs >= REQUESTED_SAVE_GAP_NS) {
            attempt(false);
            requested = new RequestedSave(request, saver.state().sequence(), savedNs);
        }
    }

    private void answerSave() {
        boolean done = problem.isEmpty() && (!opened.settings().replicated() || confirmed >= requested.sequence());
        if (done || !problem.isEmpty() || System.nanoTime() - requested.sinceNs() > REPLICATION_TIMEOUT_NS) {
            regions.control().respond(requested.request(), done ? 0 : Errno.EIO, List.of());
            requested = null;
        }
    }

    private void attempt(boolean stopped) {
        MemoryOps.Report before = report();
        try {
            saver.save(stopped);
            problem = "";
        } catch (IOException | RuntimeException e) {
            problem = MemoryOps.SAVE_FAILED + Causes.text(e);
            LOG.warn("VM {}: {}", vm.name(), problem);
        }
        savedNs = System.nanoTime();
        if (!report().equals(before)) {
            announce();
        }
    }

    private void announce() {
        announced = true;
        events.emit(MemoryOps.SAVED_EVENT, WorkerCodec.emptyBody().put("vm", vm.name()));
    }

    MemoryOps.Report report() {
        synchronized (saver) {
            return new MemoryOps.Report(saver.state(), problem);
        }
    }

    MemoryOps.Report save() throws IOException {
        synchronized (saver) {
            requireOpen();
            if (!finished) {
                attempt(false);
            }
            return report();
        }
    }

    /** If QEMU was killed or the VMM has failed, the last save stays: the memory may be corrupt. */
    MemoryOps.Report finish() {
        synchronized (saver) {
            if (!finished && !closed && saver.file() != null) {
                finished = true;
                MachineStatus status = halt();
                if (status.phase() != Phase.CREATED
                        && (status.phase() != Phase.FAILED || status.cause() == EndCause.PANIC)) {
                    attempt(true);
                }
            }
            return report();
        }
    }

    /** A QEMU that is exiting refuses the pause shortly before its machine leaves the running phase. */
    private MachineStatus halt() {
        machine.pause().toCompletableFuture().exceptionally(stopping -> null).join();
        EXIT_WAIT.await(() -> machine.statusNow().phase() != Phase.RUNNING);
        return machine.statusNow();
    }

    MemoryOps.Report setBalloon(long bytes) throws IOException {
        synchronized (saver) {
            requireOpen();
            if (bytes < regions.borrowedBytes()) {
                throw new IOException(
                        "cannot deflate the balloon of VM " + vm.name() + " below " + (regions.borrowedBytes() >> 20)
                                + " MiB: its persistent regions use that memory. Remove a region with 'stardust memory unmark "
                                + vm.name() + " NAME'");
            }
            machine.tell("balloon", bytes).toCompletableFuture().join();
            regions.setBalloon(bytes);
            return report();
        }
    }

    MemoryOps.Report confirm(long sequence) {
        synchronized (saver) {
            confirmed = Math.max(confirmed, sequence);
            return report();
        }
    }

    private void requireOpen() throws IOException {
        if (closed || saver.file() == null) {
            throw new IOException("VM " + vm.name() + " is not running on this host");
        }
    }

    /** Saves a machine that is destroyed while it runs, for example with its worker. One that has migrated away is paused. */
    private void close() {
        synchronized (saver) {
            if (machine.statusNow().phase() != Phase.PAUSED) {
                finish();
            }
            closed = true;
            try {
                transfer.close();
                if (saver.file() != null) {
                    saver.file().close();
                }
            } catch (IOException e) {
                LOG.warn("cannot close the save file of VM {}: {}", vm.name(), e.getMessage());
            }
        }
    }
}
