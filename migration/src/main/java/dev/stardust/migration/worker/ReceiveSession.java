package dev.stardust.migration.worker;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.stream.BulkIdle;
import dev.stardust.cluster.stream.StreamReceiver;
import dev.stardust.cluster.stream.StreamTransport;
import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.migration.stream.SessionResources;
import dev.stardust.migration.worker.MigrationOps.Handover;
import dev.stardust.vm.worker.disk.VolumeBlockBackend;
import dev.stardust.vm.worker.protocol.WorkerException;
import dev.stardust.vm.worker.server.HostedMachine;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import org.agrona.UnsafeApi;

/**
 * Receives one migration stream on the target. Its thread applies the frames, and exits when the guest is complete or
 * the migration has failed.
 */
final class ReceiveSession {
    private static final int FRAGMENTS_PER_POLL = 256;
    private static final RetryPolicy START_WAIT = RetryPolicy.everyMs(50).attempts(20);

    private final HostedMachine vm;
    private final LocalMachine machine;
    private final SharedTransports transports;
    private final MigrationOps.ReceiveStart asked;

    private final CompletableFuture<MigrationOps.Opened> opened = new CompletableFuture<>();
    private final CompletableFuture<Handover> held = new CompletableFuture<>();
    private final CompletableFuture<Handover> ended = new CompletableFuture<>();
    private boolean started;
    private volatile StreamReceiver receiver;
    private volatile boolean stopped;

    private ReceiveSession(HostedMachine vm, SharedTransports transports, MigrationOps.ReceiveStart asked) {
        this.vm = vm;
        this.machine = vm.machineAs(LocalMachine.class);
        this.transports = transports;
        this.asked = asked;
    }

    /** Starts receiving into a machine that has not run and has no kernel. */
    static ReceiveSession start(HostedMachine vm, SharedTransports transports, MigrationOps.ReceiveStart asked) {
        ReceiveSession session = new ReceiveSession(vm, transports, asked);
        if (vm.spec().boot() != null || session.machine.statusNow().phase() != Phase.CREATED) {
            throw new WorkerException(
                    WorkerException.Code.CONFLICT,
                    vm.name() + " has a kernel or has run; only a new machine without a kernel can receive a guest");
        }
        Background.shared().run("recv-" + vm.name(), session::run);
        return session;
    }

    CompletableFuture<MigrationOps.Opened> opened() {
        return opened;
    }

    /** Completes when the guest is restored, either paused or running. */
    CompletableFuture<Handover> held() {
        return held;
    }

    /** Whether no sender has connected yet. */
    boolean isUnused() {
        StreamReceiver now = receiver;
        return now == null || !now.isConnected();
    }

    /** Stops the session. Always completes normally, once all resources are released. */
    CompletableFuture<Handover> stop() {
        stopped = true;
        return ended;
    }

    private void run() {
        try (SessionResources resources = new SessionResources()) {
            hold(resources);
            if (held.complete(new Handover(started, false))) {
                awaitStart();
                mapPages();
            }
        } finally {
            ended.complete(new Handover(started, started && held.isCompletedExceptionally()));
        }
    }

    /**
     * Waits for the guest to resume. The remaining work would take CPU time from the commit, and so lengthen the
     * downtime.
     */
    private void awaitStart() {
        START_WAIT.await(() -> stopped || machine.statusNow().phase() != Phase.PAUSED);
    }

    /** Maps the received pages, because only mapped pages count towards the VM's memory use. */
    private void mapPages() {
        GuestMemory memory = machine.memory();
        if (vm.spec().base() != null || stopped) {
            return;
        }
        DirtyBitmap pages = DirtyBitmap.forBytes(memory.sizeBytes());
        memory.addTouched(pages);
        for (long page = pages.nextSet(0); page >= 0 && !stopped; page = pages.nextSet(page + 1)) {
            UnsafeApi.getByteVolatile(null, memory.address() + (page << DirtyBitmap.PAGE_SHIFT));
        }
    }

    private void hold(SessionResources resources) {
        try {
            StreamTransport transport = resources
                    .add(transports.lease(Path.of(asked.aeronFolder()), asked.endpoint()))
                    .transport();
            IncomingGuest guest = resources.add(new IncomingGuest(vm, machine, asked, transport));
            receiver = resources.add(transport.sealing(asked.sealed()).openReceiver());
            ObjectNode session = SessionJson.tree(receiver.session());
            guest.hashedDisks().forEach(session.putArray(MigrationOps.HASHED_DISKS)::add);
            opened.complete(new MigrationOps.Opened(session.put(MigrationOps.LOG_TIMES, true)
                    .put(MigrationOps.DIFFERENCES, true)
                    .put(MigrationOps.BLOCKS_AS_PAGES, true)
                    .put(MigrationOps.COMPRESSED_STATE, true)
                    .toString()));
            receive(guest);
            if (guest.isHandedOver()) {
                holdFlushes(vm, true);
                started = true;
                machine.restoreAndResume(new MachineState(guest.state()));
                guest.sync().join();
            } else {
                CompletableFuture<Void> synced = guest.sync();
                machine.restoreState(new MachineState(guest.state()));
                synced.join();
            }
        } catch (IOException | RuntimeException e) {
            fail(e);
        } catch (Error e) {
            fail(e);
            throw e;
        }
    }

    /**
     * Holds or releases disk flushes. Until the commit the source may still resume its own copy, so the guest must not
     * be told that writes here are durable.
     */
    static void holdFlushes(HostedMachine vm, boolean on) {
        for (BlockBackend disk : vm.disks()) {
            if (disk instanceof VolumeBlockBackend volume) {
                volume.holdFlushes(on);
            }
        }
    }

    private void fail(Throwable e) {
        WorkerException told = WorkerException.of("cannot receive VM " + vm.name(), e);
        opened.completeExceptionally(told);
        held.completeExceptionally(told);
    }

    private void receive(IncomingGuest guest) throws IOException {
        BulkIdle idle = BulkIdle.ofStream();
        while (!receiver.ended()) {
            if (stopped) {
                throw new CancellationException("the machine is being destroyed");
            }
            int rounds = guest.rounds();
            receiver.pollOrSleep(guest, FRAGMENTS_PER_POLL, idle);
            if (guest.rounds() > rounds) {
                idle.alert(); // The next round may be the last.
            }
        }
        guest.complete();
    }
}
