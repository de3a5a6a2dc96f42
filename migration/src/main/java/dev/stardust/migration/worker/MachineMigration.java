package dev.stardust.migration.worker;

import dev.stardust.cluster.stream.StreamSession;
import dev.stardust.migration.worker.MigrationOps.Handover;
import dev.stardust.vm.worker.protocol.WorkerException;
import dev.stardust.vm.worker.server.HostedMachine;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;

/** Holds the migration sessions of one machine in a worker: at most one sending and one receiving. */
final class MachineMigration {
    private final HostedMachine vm;
    private final SharedTransports transports;
    private SendSession sending;
    private ReceiveSession receiving;
    private PageServer serving;
    private boolean ended;

    /** The result of the last sending session. */
    private CompletableFuture<Handover> sent = CompletableFuture.completedFuture(Handover.NONE);

    MachineMigration(HostedMachine vm, SharedTransports transports) {
        this.vm = vm;
        this.transports = transports;
    }

    synchronized CompletableFuture<Void> startSending(String aeronFolder, String session) {
        requireAlive();
        if (sending != null && sending.session().equals(session)) {
            return sending.started();
        }
        CompletableFuture<?> before = sending == null ? sent : stopSending();
        sending = new SendSession(
                vm, session, SessionJson.read(session, StreamSession.class), transports, Path.of(aeronFolder));
        sending.start(before);
        return sending.started();
    }

    synchronized SendSession sender() {
        if (sending == null) {
            throw new WorkerException(WorkerException.Code.CONFLICT, "VM " + vm.name() + " has no outgoing migration");
        }
        return sending;
    }

    synchronized CompletableFuture<Handover> stopSending() {
        if (sending != null) {
            sent = sent.thenCombine(sending.stop(), (earlier, handover) -> handover);
            sending = null;
        }
        stopServing();
        return sent;
    }

    private void stopServing() {
        if (serving != null) {
            sent = sent.thenCombine(serving.stop(), (handover, stopped) -> handover);
            serving = null;
        }
    }

    synchronized CompletableFuture<Void> servePages(MigrationOps.ServePages asked) {
        requireAlive();
        if (serving == null || !serving.session().equals(asked.session())) {
            stopServing();
            serving = new PageServer(vm, transports, asked);
        }
        return CompletableFuture.completedFuture(null);
    }

    synchronized CompletableFuture<Void> markFree(byte[] runs) {
        SendSession session = sender();
        return session.started().thenRun(() -> session.markFree(runs));
    }

    synchronized CompletableFuture<Handover> stopReceiving() {
        return receiving == null ? CompletableFuture.completedFuture(Handover.NONE) : receiving.stop();
    }

    CompletableFuture<Void> settle() {
        ReceiveSession.holdFlushes(vm, false);
        return CompletableFuture.completedFuture(null);
    }

    synchronized CompletableFuture<MigrationOps.Opened> startReceiving(MigrationOps.ReceiveStart asked) {
        requireAlive();
        if (receiving == null) {
            receiving = ReceiveSession.start(vm, transports, asked);
        } else if (!receiving.isUnused()) {
            throw new WorkerException(
                    WorkerException.Code.CONFLICT,
                    "VM " + vm.name()
                            + " has already received migration data: destroy its machine and create a new one");
        }
        return receiving.opened();
    }

    synchronized ReceiveSession receiver() {
        if (receiving == null) {
            throw new WorkerException(WorkerException.Code.CONFLICT, "VM " + vm.name() + " has no incoming migration");
        }
        return receiving;
    }

    /** Stops both sessions. Completes when no thread uses the machine any more. */
    synchronized CompletableFuture<Void> end() {
        ended = true;
        return CompletableFuture.allOf(stopSending(), stopReceiving());
    }

    private void requireAlive() {
        if (ended) {
            throw new WorkerException(WorkerException.Code.CONFLICT, vm.name() + " is being destroyed");
        }
    }
}
