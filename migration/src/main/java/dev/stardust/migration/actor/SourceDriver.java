package dev.stardust.migration.actor;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.RoundProgress;
import dev.stardust.migration.core.RoundStats;
import dev.stardust.migration.core.WorkerCommand;
import dev.stardust.migration.core.WorkerResult;
import dev.stardust.migration.worker.MigrationOps;
import dev.stardust.vm.host.MigrationTag;
import dev.stardust.vm.host.VmEvent;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;

/** Executes the source side's migration commands on this host's workers and files. */
final class SourceDriver {
    static final String CHANGED =
            "the VM was stopped, restarted or changed while the target prepared for it: try again";

    /** A first round that is shorter than this would end before the guest has listed its free pages. */
    private static final long FREE_PAGES_AFTER_MS = 250;

    private final LocalVms copies;
    private final MigrationMemory memory = MigrationMemory.ofThisMachine();

    /** The VMs that were woken for their current migration. */
    private final Map<String, VmRecord.Suspended> woken = new ConcurrentHashMap<>();

    /** The attempts that wait for their VM's sessions to be parked. An abort removes its attempt. */
    private final Set<Attempt> parking = ConcurrentHashMap.newKeySet();

    /** The state of each VM when it was last offered. It can be restarted or changed until the target has accepted. */
    private final Map<String, Offered> offered = new ConcurrentHashMap<>();

    private final Set<Attempt> awaitingMemory = ConcurrentHashMap.newKeySet();

    /** @param hardware the parts of the spec from which the target has built its machine */
    private record Offered(Optional<RemoteMachine> machine, Optional<List<?>> hardware) {
        static Offered of(Optional<RemoteMachine> machine, Optional<VmRecord> saved) {
            return new Offered(
                    machine,
                    saved.map(VmRecord::spec)
                            .map(spec -> Arrays.<Object>asList(
                                    spec.memoryMib(),
                                    spec.cpus(),
                                    spec.disks(),
                                    spec.extras().volumes(),
                                    spec.extras().hardware())));
        }
    }

    SourceDriver(LocalVms copies) {
        this.copies = copies;
    }

    CompletionStage<String> offered(String vm, String spec) {
        return copies.lookup(vm).thenCompose(kept -> {
            SuspendedOffer state = kept.map(this::stateOf).orElse(new SuspendedOffer(null));
            woken.compute(vm, (name, earlier) -> state.isSleeping() ? state.suspended() : null);
            CompletionStage<?> awake = state.isSleeping() ? copies.wake(vm) : CompletableFuture.completedStage(null);
            return awake.thenCompose(done -> describe(vm, spec))
                    .thenCompose(offer -> withDiskChunks(vm, offer))
                    .thenCompose(offer -> copies.view(vm).thenApply(view -> view.map(
                                    known -> OfferFields.withUptime(offer, known.uptimeMs(System.currentTimeMillis())))
                            .orElse(offer)))
                    .thenApply(state::addedTo)
                    .whenComplete((offer, failure) -> {
                        if (failure == null) {
                            copies.workers.machine(vm).ifPresent(this::warmUp);
                        } else {
                            copies.sleepAgain(vm, woken.remove(vm));
                        }
                    });
        });
    }

    /** A failure only means that the session starts later. */
    private void warmUp(RemoteMachine machine) {
        copies.beforeStream.run();
        machine.request(
                MigrationOps.SEND_WARM_UP,
                new MigrationOps.WarmUp(copies.aeronFolder.toString(), copies.encrypts),
                LocalVms.QUICK);
    }

    private CompletionStage<String> describe(String vm, String spec) {
        Optional<RemoteMachine> machine = copies.workers.machine(vm);
        return copies.vmHost
                .find(vm)
                .thenApply(record -> {
                    offered.put(vm, Offered.of(machine, record));
                    return record.map(VmRecord::spec).orElseGet(() -> Json.read(spec, ResolvedSpec.class));
                })
                .thenApply(copies.vmHost::made)
                .thenCompose(is -> copies.volumes
                        .map(moving -> moving.offered(is))
                        .orElseGet(() -> CompletableFuture.completedStage(Json.write(is))));
    }

    boolean hasOfferedMachine(String vm) {
        Offered was = offered.get(vm);
        return was == null || was.machine().equals(copies.workers.machine(vm));
    }

    /** If the request fails, the worker sends all written blocks. */
    private CompletionStage<String> withDiskChunks(String vm, String offer) {
        return copies.workers
                .machine(vm)
                .map(machine -> machine.request(MigrationOps.SEND_DISKS, Map.of(), LocalVms.QUICK)
                        .handle((chunks, failure) -> failure == null ? OfferFields.withChunks(offer, chunks) : offer))
                .orElseGet(() -> CompletableFuture.completedStage(offer));
    }

    private SuspendedOffer stateOf(VmRecord vm) {
        SuspendedOffer state = SuspendedOffer.of(vm);
        if (vm.state() != VmState.RUNNING && state.suspended() == null) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "VM " + vm.name() + " is " + vm.state().label()
                            + ": only a running VM can be migrated live. Try again when 'stardust ps' shows another state");
        }
        return state;
    }

    CompletionStage<?> pace(Attempt attempt, int mibPerSecond) {
        return copies.machine(attempt)
                .request(MigrationOps.SEND_PACE, new MigrationOps.Pace(mibPerSecond), LocalVms.QUICK);
    }

    boolean isQueued(Attempt attempt) {
        return awaitingMemory.contains(attempt);
    }

    CompletionStage<RoundProgress> soFar(Attempt attempt) {
        return copies.machine(attempt)
                .request(MigrationOps.SEND_PROGRESS, Map.of(), LocalVms.QUICK)
                .thenApply(reply -> Json.read(reply.toString(), RoundProgress.class));
    }

    CompletionStage<WorkerResult> startSend(WorkerCommand.StartSend command, IndexSource target) {
        Attempt attempt = command.attempt();
        RemoteMachine machine = machineAt(attempt.vm(), attempt.epoch());
        copies.beforeStream.run();
        CompletionStage<?> started = copies.step(attempt.vm(), new VmEvent.OutgoingBegun(attempt.id()), null)
                .thenCompose(begun -> requireStateAsOffered(command))
                .thenCompose(same -> machine.setTag(MigrationTag.outgoing(Json.write(attempt))))
                .thenCompose(tagged -> reserveMemory(attempt))
                .thenCompose(reserved -> machine.request(
                        MigrationOps.SEND_START,
                        new MigrationOps.SendStart(
                                copies.aeronFolder.toString(),
                                JsonFields.with(command.session(), MigrationOps.REPLY_ENDPOINT, copies.endpoint)),
                        LocalVms.QUICK));
        if (!SuspendedOffer.in(command.session()).isPaused()) {
            started.thenRun(
                    () -> Background.shared().after("free-pages", FREE_PAGES_AFTER_MS, () -> skipFreePages(attempt)));
        }
        return copies.offers
                .<CompletionStage<?>>map(pages -> copies.lookup(attempt.vm())
                        .thenCompose(record -> record.isEmpty()
                                ? started.thenAccept(done -> {})
                                : pages.send(record.get().spec(), machine, command.session(), target, started)
                                        .thenAccept(done -> {})))
                .orElse(started)
                .thenApply(done -> new WorkerResult.Ok());
    }

    /** Waits for other migrations if necessary. Fails once this one is cancelled. */
    private CompletionStage<?> reserveMemory(Attempt attempt) {
        awaitingMemory.add(attempt);
        return copies.lookup(attempt.vm())
                .thenApply(record -> record.orElseThrow().spec().memoryMib())
                .thenCompose(guestMib -> RetryPolicy.POLL.repeatUntil(
                        Boolean::booleanValue, () -> CompletableFuture.completedStage(attempt)
                                .thenApply(copies::machine)
                                .thenApply(machine -> memory.reserve(
                                        machine.name(), guestMib, vm -> MigrationTag.isOutgoing(copies.workers, vm)))))
                .whenComplete((reserved, failure) -> awaitingMemory.remove(attempt));
    }

    /** Any failure only means that more pages are sent. The list is valid only for the session that was tracking writes. */
    private void skipFreePages(Attempt attempt) {
        CompletableFuture.completedStage(attempt)
                .thenCompose(this::soFar)
                .thenCompose(round -> round.round() > 1
                        ? CompletableFuture.completedStage(new byte[0])
                        : copies.freePages.apply(attempt.vm()))
                .thenCompose(runs -> copies.machine(attempt)
                        .request(MigrationOps.SEND_FREE, new MigrationOps.Free(runs), LocalVms.QUICK));
    }

    CompletionStage<Boolean> servePages(Attempt attempt, String session, int mibPerSecond) {
        if (copies.workers.machine(attempt.vm()).isEmpty()) {
            return CompletableFuture.completedStage(false);
        }
        if (session == null) {
            return CompletableFuture.completedStage(true);
        }
        copies.beforeStream.run();
        MigrationOps.ServePages request =
                new MigrationOps.ServePages(copies.aeronFolder.toString(), copies.endpoint, session, mibPerSecond);
        return copies.machine(attempt)
                .request(MigrationOps.SEND_PAGES, request, LocalVms.QUICK)
                .thenApply(serves -> true);
    }

    /** The saved record keeps the state from before the migration. */
    private CompletionStage<?> requireStateAsOffered(WorkerCommand.StartSend command) {
        boolean offeredPaused = SuspendedOffer.in(command.session()).isPaused();
        String vm = command.attempt().vm();
        return copies.vmHost.find(vm).thenAccept(saved -> {
            Offered was = offered.remove(vm);
            if (was != null && !was.equals(Offered.of(copies.workers.machine(vm), saved))) {
                throw new IllegalStateException(CHANGED);
            }
            if (offeredPaused != saved.filter(SourceDriver::isPaused).isPresent()) {
                throw new IllegalStateException("the VM was paused or unpaused while the migration started: try again");
            }
        });
    }

    private static boolean isPaused(VmRecord vm) {
        return vm.state() == VmState.PAUSED;
    }

    private RemoteMachine machineAt(String vm, long epoch) {
        return copies.workers
                .machine(vm)
                .filter(m -> m.epoch() == epoch)
                .orElseThrow(() -> new IllegalStateException(
                        "VM " + vm + " has stopped or restarted, or was removed: see 'stardust ps -a'"));
    }

    private static WorkerResult round(JsonNode reply) {
        return new WorkerResult.Round(Json.read(reply.toString(), RoundStats.class));
    }

    CompletionStage<WorkerResult> stopSending(Attempt attempt) {
        parking.remove(attempt);
        Optional<RemoteMachine> machine = copies.workers.machine(attempt.vm());
        return machine.filter(found -> LocalVms.belongsTo(found.tag(), attempt))
                .map(found -> found.request(MigrationOps.SEND_STOP, Map.of(), LocalVms.QUICK)
                        .thenApply(LocalVms::handedOver))
                .orElseGet(() -> CompletableFuture.completedStage(new WorkerResult.HandedOver(machine.isEmpty())));
    }

    CompletionStage<WorkerResult> resumeSource(WorkerCommand.ResumeSource command) {
        Attempt attempt = command.attempt();
        offered.remove(attempt.vm());
        parking.remove(attempt);
        Optional<RemoteMachine> found = copies.workers.machine(attempt.vm());
        if (found.isEmpty()) {
            return keepStopped(command);
        }
        RemoteMachine machine = found.get();
        return machine.request(MigrationOps.SEND_STOP, Map.of(), LocalVms.QUICK)
                .thenCompose(stopped -> copies.lookup(attempt.vm()))
                .thenCompose(record -> copies.vmHost.find(attempt.vm()).thenCompose(saved -> {
                    VmRecord now = record.orElseThrow(
                            () -> new IllegalStateException("this host has no record of VM " + attempt.vm()));
                    Optional<VmRecord> paused = saved.filter(SourceDriver::isPaused);
                    boolean begun = now.state() == VmState.OUTGOING || LocalVms.belongsTo(machine.tag(), attempt);
                    // Until the migration has begun, a user may be unpausing the VM.
                    return !begun && (paused.isPresent() || isPaused(now))
                            ? CompletableFuture.completedStage(null)
                            : stay(
                                    machine,
                                    paused.orElse(now.in(VmState.RUNNING, "")).at(command.epoch()));
                }))
                .thenApply(done -> {
                    copies.sleepAgain(attempt.vm(), woken.remove(attempt.vm()));
                    return new WorkerResult.Ok();
                });
    }

    /** Returns the VM to the state of the record: running or paused. */
    private CompletionStage<VmReply> stay(RemoteMachine machine, VmRecord back) {
        VmEvent event = isPaused(back)
                ? new VmEvent.Paused(back.reason(), back.reasonCode())
                : new VmEvent.OutgoingAborted("the migration was aborted");
        return copies.vmHost
                .save(back)
                .thenCompose(saved -> copies.withVolumes(moving -> moving.stays(back)))
                .thenCompose(kept -> machine.place(back.epoch(), ""))
                .thenCompose(placed -> isPaused(back) ? CompletableFuture.completedStage(null) : machine.resume())
                .thenCompose(runs -> copies.stepIfApplies(back.name(), event, back));
    }

    /** Handles a VM without a machine: its guest has exited in the meantime, or the VM was removed. */
    private CompletionStage<WorkerResult> keepStopped(WorkerCommand.ResumeSource command) {
        return copies.lookup(command.attempt().vm())
                .thenCompose(record -> record.filter(kept -> kept.epoch() < command.epoch())
                        .map(kept -> kept.at(command.epoch()))
                        .map(back -> copies.vmHost
                                .save(back)
                                .thenCompose(saved -> copies.stepIfApplies(
                                        back.name(),
                                        new VmEvent.MachineFailed("it stopped running during the migration"),
                                        back)))
                        .orElseGet(() -> CompletableFuture.completedStage(null)))
                .thenApply(done -> new WorkerResult.Ok());
    }

    private CompletionStage<?> cacheMemory(Attempt attempt, CompletionStage<?> destroyed) {
        Optional<RemoteMachine> machine = copies.tagged(attempt);
        return copies.lookup(attempt.vm())
                .thenCompose(record -> copies.offers.isEmpty() || machine.isEmpty() || record.isEmpty()
                        ? CompletableFuture.completedStage(null)
                        : copies.offers.get().keep(record.get().spec(), machine.get(), copies.indexes, destroyed));
    }

    CompletionStage<WorkerResult> sendRound(WorkerCommand.Round command) {
        return copies.machine(command.attempt())
                .request(
                        MigrationOps.SEND_ROUND,
                        new MigrationOps.Round(command.round(), command.slowing()),
                        LocalVms.LONG)
                .thenApply(SourceDriver::round);
    }

    CompletionStage<WorkerResult> sendFinal(Attempt attempt) {
        parking.add(attempt);
        return copies.parkSessions(attempt.vm())
                .thenCompose(parked -> parking.contains(attempt)
                        ? pauseAndSend(attempt)
                        : CompletableFuture.failedStage(new IllegalStateException("the migration was aborted")))
                .whenComplete((result, failure) -> parking.remove(attempt));
    }

    private CompletionStage<WorkerResult> pauseAndSend(Attempt attempt) {
        RemoteMachine machine = copies.machine(attempt);
        return copies.withVolumes(moving -> moving.handsOver(attempt.vm(), attempt.target()))
                .thenCompose(routed -> machine.request(MigrationOps.SEND_FINAL, Map.of(), LocalVms.LONG))
                .thenApply(SourceDriver::round);
    }

    CompletionStage<WorkerResult> discard(Attempt attempt) {
        woken.remove(attempt.vm());
        CompletableFuture<?> destroyed = new CompletableFuture<>();
        return cacheMemory(attempt, destroyed)
                .thenCompose(kept -> copies.discard(attempt, new VmEvent.OutgoingDone()))
                .whenComplete((result, failure) -> destroyed.complete(null));
    }
}
