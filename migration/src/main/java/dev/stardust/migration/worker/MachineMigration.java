package dev.stardust.migration.worker;

import dev.stardust.cluster.stream.StreamSession;
import dev.stardust.migration.worker.MigrationOps.Handover;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.worker.HostedMachine;
import dev.stardust.vm.worker.WorkerException;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;

/** What one machine has to do with migrations: at most one session of each direction. */
final class MachineMigration {
    private final HostedMachine vm;
    private final SharedTransports transports;
    private SendSession sending;
    private ReceiveSession receiving;
    private boolean ended;

    /** Of the last session that sent. */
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
        CompletableFuture<?> before = stopSending();
        sending = new SendSession(vm, session, parsed(session), transports, Path.of(aeronFolder));
        sending.start(before);
        return sending.started();
    }

    private static StreamSession parsed(String session) {
        try {
            return Json.read(session, StreamSession.class);
        } catch (IllegalArgumentException e) {
            // Without the text, which holds a secret.
            throw new WorkerException(WorkerException.Code.BAD_REQUEST, "the target's stream session is malformed");
        }
    }

    synchronized SendSession sender() {
        if (sending == null) {
            throw new WorkerException(WorkerException.Code.CONFLICT, vm.name() + " is not being sent");
        }
        return sending;
    }

    synchronized CompletableFuture<Handover> stopSending() {
        if (sending != null) {
            sent = sending.stop();
            sending = null;
        }
        return sent;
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
                    vm.name() + " has received already; destroy the machine and make it anew");
        }
        return receiving.opened();
    }

    synchronized ReceiveSession receiver() {
        if (receiving == null) {
            throw new WorkerException(WorkerException.Code.CONFLICT, vm.name() + " is not being received");
        }
        return receiving;
    }

    /** Ends both directions; completes when no thread uses the machine any more. */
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
