package dev.stardust.migration.actor;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.MissingNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.MachineReport;
import dev.stardust.migration.core.MachineReport.Kind;
import dev.stardust.migration.core.RoundStats;
import dev.stardust.migration.core.Terms;
import dev.stardust.migration.core.WorkerCommand;
import dev.stardust.migration.core.WorkerResult;
import dev.stardust.migration.worker.MigrationOps;
import dev.stardust.vm.actor.BootId;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.MigrationTag;
import dev.stardust.vm.actor.MovingVolumes;
import dev.stardust.vm.actor.VmEvent;
import dev.stardust.vm.actor.VmHost;
import dev.stardust.vm.actor.VmRecord;
import dev.stardust.vm.actor.VmReply;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.worker.MachineInfo;
import dev.stardust.vm.worker.RemoteMachine;
import dev.stardust.vm.worker.WorkerException;
import dev.stardust.vm.worker.Workers;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Does what the cores ask of a real host: its worker processes move the bytes, its {@link HostActor} and files know
 * whose VM it is.
 */
public final class HostDriver implements WorkerDriver {
    private static final Duration QUICK = Duration.ofSeconds(15);
    /** The cores give up before. */
    private static final Duration LONG = Duration.ofSeconds(Terms.LONGEST_S);

    private final String self;
    private final Path aeronFolder;
    private final String endpoint;
    private boolean seals;
    private BooleanSupplier takesOver = () -> false;
    private Optional<MovingVolumes> volumes = Optional.empty();
    private Optional<PageOffers> offers = Optional.empty();
    private final VmHost vmHost;
    private final Map<Attempt, CompletableFuture<?>> preparing = new ConcurrentHashMap<>();
    private final Workers workers;
    private final ActorRef<HostActor.Command> host;

    /**
     * A driver.
     *
     * @param self this host's id
     * @param data the node's data folder
     * @param endpoint HOST:PORT, UDP, that other hosts stream to
     */
    public HostDriver(
            String self, Path data, String endpoint, VmHost vmHost, Workers workers, ActorRef<HostActor.Command> host) {
        this.self = self;
        this.aeronFolder = data.resolve("run").resolve("aeron");
        this.endpoint = endpoint;
        this.vmHost = vmHost;
        this.workers = workers;
        this.host = host;
    }

    @Override
    public CompletionStage<String> offered(String vm, String spec) {
        return lookup(vm)
                .thenAccept(kept -> kept.ifPresent(HostDriver::requireRunning))
                .thenCompose(runs -> vmHost.find(vm))
                .thenApply(record -> record.map(VmRecord::spec).orElseGet(() -> Json.read(spec, ResolvedSpec.class)))
                .thenApply(vmHost::made)
                .thenCompose(is -> volumes.map(moving -> moving.offered(is))
                        .orElseGet(() -> CompletableFuture.completedStage(Json.write(is))));
    }

    private static void requireRunning(VmRecord vm) {
        if (vm.state() != VmState.RUNNING) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "VM " + vm.name() + " is " + vm.state().label() + ": only a running VM can be migrated");
        }
    }

    @Override
    public CompletionStage<?> pace(Attempt attempt, int mibPerSecond) {
        return machine(attempt)
                .request(MigrationOps.SEND_PACE, new MigrationOps.Pace(mibPerSecond), QUICK)
                .exceptionally(failure -> {
                    throw new IllegalStateException(
                            "its worker limits no bandwidth: if an older Stardust started the VM, restart that once",
                            failure);
                });
    }

    /** Has volumes move along; said before it is used. */
    public HostDriver taking(MovingVolumes moving) {
        volumes = Optional.of(moving);
        return this;
    }

    /** Has pages named that the target holds, and memory kept for the way back; said before it is used. */
    public HostDriver sparing(PageOffers pages) {
        offers = Optional.of(pages);
        return this;
    }

    private CompletionStage<?> withVolumes(Function<MovingVolumes, CompletionStage<?>> work) {
        return volumes.map(work).orElseGet(() -> CompletableFuture.completedStage(null));
    }

    @Override
    public CompletionStage<WorkerResult> run(WorkerCommand command) {
        try {
            if (command instanceof WorkerCommand.Inspect c) {
                return inspect(c).thenApply(WorkerResult.Report::new);
            }
            if (command instanceof WorkerCommand.StartSend c) {
                return startSend(c);
            }
            if (command instanceof WorkerCommand.Round c) {
                return machine(c.attempt())
                        .request(MigrationOps.SEND_ROUND, new MigrationOps.Round(c.round(), c.slowing()), LONG)
                        .exceptionally(failure -> {
                            throw unslowed(failure, c);
                        })
                        .thenApply(HostDriver::round);
            }
            if (command instanceof WorkerCommand.PauseAndFinal c) {
                return machine(c.attempt())
                        .request(MigrationOps.SEND_FINAL, Map.of(), LONG)
                        .thenApply(HostDriver::round);
            }
            if (command instanceof WorkerCommand.ResumeSource c) {
                return resumeSource(c);
            }
            if (command instanceof WorkerCommand.DiscardSource c) {
                return keepForTheWayBack(c.attempt())
                        .thenCompose(kept -> discard(c.attempt(), new VmEvent.OutgoingDone()));
            }
            if (command instanceof WorkerCommand.PrepareIncoming c) {
                CompletableFuture<WorkerResult> prepared = prepareIncoming(c).toCompletableFuture();
                preparing.put(c.attempt(), prepared);
                return prepared.whenComplete((done, failure) -> preparing.remove(c.attempt(), prepared));
            }
            if (command instanceof WorkerCommand.ReceiveAndHold c) {
                return machine(c.attempt())
                        .request(MigrationOps.RECEIVE_HOLD, Map.of(), LONG)
                        .thenApply(HostDriver::handedOver);
            }
            if (command instanceof WorkerCommand.Withdraw c) {
                return withdraw(c.attempt());
            }
            if (command instanceof WorkerCommand.ResumeTarget c) {
                return resumeTarget(c);
            }
            return discardIncoming(((WorkerCommand.DiscardIncoming) command).attempt());
        } catch (RuntimeException e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    private static RuntimeException unslowed(Throwable failure, WorkerCommand.Round round) {
        boolean unknown =
                Causes.of(failure) instanceof WorkerException e && e.code() == WorkerException.Code.BAD_REQUEST;
        return round.slowing() != null && unknown
                ? new IllegalStateException(
                        "not converging, and its worker slows no guest: raise --max-downtime, or restart the VM once, which an older Stardust started",
                        failure)
                : new CompletionException(Causes.of(failure));
    }

    /** What the worker and the files say, not what this process remembers. */
    private CompletionStage<MachineReport> inspect(WorkerCommand.Inspect command) {
        Optional<RemoteMachine> found = workers.machine(command.vm());
        if (found.isEmpty()) {
            return vmHost.find(command.vm()).thenApply(record -> absent(command, record));
        }
        RemoteMachine machine = found.get();
        return machine.status().thenApply(status -> present(machine, status));
    }

    private static MachineReport absent(WorkerCommand.Inspect command, Optional<VmRecord> record) {
        String started = record.map(VmRecord::startedAttempt).orElse("");
        boolean ran = !started.isEmpty() && (command.attemptId().isEmpty() || started.equals(command.attemptId()));
        return new MachineReport(ran ? Kind.STARTED_AND_GONE : Kind.NONE, Optional.empty());
    }

    private static MachineReport present(RemoteMachine machine, MachineStatus status) {
        String tag = machine.tag();
        boolean runs = status.phase() != Phase.PAUSED && status.phase() != Phase.CREATED;
        if (MigrationTag.isIncoming(tag)) {
            Kind held = status.phase() == Phase.PAUSED ? Kind.HELD : Kind.INCOMING;
            return new MachineReport(runs ? Kind.RUNNING : held, Optional.of(attempt(tag)));
        }
        if (MigrationTag.isOutgoing(tag)) {
            return new MachineReport(runs ? Kind.RUNNING : Kind.PAUSED, Optional.of(attempt(tag)));
        }
        // A machine of no migration is somebody's running VM, also while a user has it paused for a moment.
        return new MachineReport(Kind.RUNNING, Optional.empty());
    }

    /** Tells whether guests may run here ahead of the commit, which all nodes must know of; said before it is used. */
    public HostDriver takingOver(BooleanSupplier allowed) {
        takesOver = allowed;
        return this;
    }

    /** Whether pages cross sealed; said before it is used. */
    public HostDriver sealing(boolean on) {
        seals = on;
        return this;
    }

    private CompletionStage<WorkerResult> startSend(WorkerCommand.StartSend command) {
        Attempt attempt = command.attempt();
        RemoteMachine machine = machineAt(attempt.vm(), attempt.epoch());
        CompletionStage<?> able = !seals
                ? CompletableFuture.completedStage(null)
                : machine.request(MigrationOps.SEALS, Map.of(), QUICK).exceptionally(failure -> {
                    throw new IllegalStateException(
                            "its worker cannot encrypt: if an older Stardust started the VM, restart that once",
                            failure);
                });
        return able.thenCompose(known -> step(attempt.vm(), new VmEvent.OutgoingBegun(attempt.id()), null))
                .thenCompose(begun -> machine.setTag(MigrationTag.outgoing(Json.write(attempt))))
                .thenCompose(tagged -> machine.request(
                        MigrationOps.SEND_START,
                        new MigrationOps.SendStart(aeronFolder.toString(), command.session()),
                        QUICK))
                .thenCompose(started -> offers.map(pages -> pages.send(machine, command.session()))
                        .orElseGet(() -> CompletableFuture.completedStage(null)))
                .thenApply(done -> new WorkerResult.Ok());
    }

    /** The tag of a machine is known only once its worker has answered this node. */
    private CompletionStage<WorkerResult> withdraw(Attempt attempt) {
        return inspect(new WorkerCommand.Inspect(attempt.vm(), attempt.id()))
                .thenCompose(known -> attempt.source().equals(self) ? stopSending(attempt) : stopReceiving(attempt));
    }

    private CompletionStage<WorkerResult> stopSending(Attempt attempt) {
        Optional<RemoteMachine> machine = workers.machine(attempt.vm());
        return machine.filter(found -> belongsTo(found.tag(), attempt))
                .map(found ->
                        found.request(MigrationOps.SEND_STOP, Map.of(), QUICK).thenApply(HostDriver::handedOver))
                .orElseGet(() -> CompletableFuture.completedStage(new WorkerResult.HandedOver(machine.isEmpty())));
    }

    private CompletionStage<WorkerResult> stopReceiving(Attempt attempt) {
        RemoteMachine machine = workers.machine(attempt.vm())
                .filter(found -> belongsTo(found.tag(), attempt))
                .orElse(null);
        WorkerResult none = new WorkerResult.HandedOver(false);
        if (machine == null) {
            return CompletableFuture.completedStage(none);
        }
        return ifKnown(machine, MigrationOps.RECEIVE_STOP)
                .thenCompose(reply -> reply.path("broken").asBoolean()
                        ? machine.destroy().thenApply(gone -> none)
                        : CompletableFuture.completedStage(handedOver(reply)));
    }

    /** For operations that there is no need of in a worker so old that it does not know them. */
    private static CompletionStage<JsonNode> ifKnown(RemoteMachine machine, String operation) {
        return machine.request(operation, Map.of(), QUICK).exceptionally(failure -> {
            if (Causes.of(failure) instanceof WorkerException e && e.code() == WorkerException.Code.UNKNOWN_OP) {
                return MissingNode.getInstance();
            }
            throw new CompletionException(Causes.of(failure));
        });
    }

    private static WorkerResult handedOver(JsonNode reply) {
        return new WorkerResult.HandedOver(reply.path("handedOver").asBoolean());
    }

    private CompletionStage<WorkerResult> resumeSource(WorkerCommand.ResumeSource command) {
        Attempt attempt = command.attempt();
        Optional<RemoteMachine> found = workers.machine(attempt.vm());
        if (found.isEmpty()) {
            return restsHere(command);
        }
        RemoteMachine machine = found.get();
        return machine.request(MigrationOps.SEND_STOP, Map.of(), QUICK)
                .thenCompose(stopped -> lookup(attempt.vm()))
                .thenCompose(record -> {
                    VmRecord back = record.orElseThrow(
                                    () -> new IllegalStateException("this host has no record of VM " + attempt.vm()))
                            .at(command.epoch());
                    return vmHost.save(back.in(VmState.RUNNING, ""))
                            .thenCompose(saved -> withVolumes(moving -> moving.stays(back)))
                            .thenCompose(kept -> machine.place(command.epoch(), ""))
                            .thenCompose(placed -> machine.resume())
                            .thenCompose(runs -> stepIfApplies(
                                    attempt.vm(), new VmEvent.OutgoingAborted("the migration did not happen"), back));
                })
                .thenApply(done -> new WorkerResult.Ok());
    }

    /** Its guest has ended meanwhile, or the VM was removed. */
    private CompletionStage<WorkerResult> restsHere(WorkerCommand.ResumeSource command) {
        return lookup(command.attempt().vm())
                .thenCompose(record -> record.filter(kept -> kept.epoch() < command.epoch())
                        .map(kept -> kept.at(command.epoch()))
                        .map(back -> vmHost.save(back)
                                .thenCompose(saved -> stepIfApplies(
                                        back.name(), new VmEvent.MachineFailed("its machine is gone"), back)))
                        .orElseGet(() -> CompletableFuture.completedStage(null)))
                .thenApply(done -> new WorkerResult.Ok());
    }

    private CompletionStage<WorkerResult> prepareIncoming(WorkerCommand.PrepareIncoming command) {
        Attempt attempt = command.attempt();
        VmRecord record = VmRecord.incoming(
                attempt.vm(),
                Json.read(command.spec(), ResolvedSpec.class),
                attempt.epoch() + 1,
                new VmRecord.Arrival(attempt.id(), BootId.current()));
        return lookup(attempt.vm())
                .thenCompose(before -> {
                    if (before.isPresent() || workers.machine(attempt.vm()).isPresent()) {
                        throw new IllegalStateException("host " + self + " holds another copy of VM " + attempt.vm());
                    }
                    return offers.map(pages -> receiveSparing(pages, record, command))
                            .orElseGet(() ->
                                    incoming(record, command).thenCompose(machine -> receive(machine, List.of())));
                })
                .thenApply(WorkerResult.Session::new);
    }

    private CompletionStage<String> receiveSparing(
            PageOffers pages, VmRecord record, WorkerCommand.PrepareIncoming command) {
        CompletionStage<PageOffers.Offer> gathered = pages.gather(record.spec());
        return incoming(record, command)
                .thenCompose(machine ->
                        gathered.thenCompose(offer -> pages.receive(offer, machine, known -> receive(machine, known))))
                .whenComplete((session, failure) -> gathered.thenAccept(pages::forget));
    }

    private CompletionStage<RemoteMachine> incoming(VmRecord record, WorkerCommand.PrepareIncoming command) {
        return vmHost.save(record)
                .thenCompose(saved -> withVolumes(moving -> moving.arrives(record, command.spec())))
                .thenCompose(made -> vmHost.incoming(record, MigrationTag.incoming(Json.write(command.attempt()))))
                .thenCompose(machine -> takeIn(record, machine).thenApply(in -> machine));
    }

    private CompletionStage<String> receive(RemoteMachine machine, List<String> known) {
        return machine.request(
                        MigrationOps.RECEIVE_START,
                        new MigrationOps.ReceiveStart(aeronFolder.toString(), endpoint, seals, known),
                        QUICK)
                .thenApply(reply -> Json.read(reply.path("session").asText(), ObjectNode.class)
                        .put(MigrationOps.TAKES_OVER, takesOver.getAsBoolean())
                        .toString());
    }

    private CompletionStage<?> keepForTheWayBack(Attempt attempt) {
        Optional<RemoteMachine> machine =
                workers.machine(attempt.vm()).filter(found -> belongsTo(found.tag(), attempt));
        return lookup(attempt.vm())
                .thenCompose(record -> offers.isEmpty() || machine.isEmpty() || record.isEmpty()
                        ? CompletableFuture.completedStage(null)
                        : offers.get().left().keep(record.get().spec(), machine.get()));
    }

    /** Written down first: once a guest may have run here nobody takes its VM back. Unsynced: docs/decisions.md. */
    private CompletionStage<WorkerResult> resumeTarget(WorkerCommand.ResumeTarget command) {
        Attempt attempt = command.attempt();
        RemoteMachine machine = workers.machine(attempt.vm())
                .orElseThrow(() -> new IllegalStateException("the machine of VM " + attempt.vm() + " is gone"));
        return lookup(attempt.vm())
                .thenCompose(record -> {
                    VmRecord now = record.orElseThrow(
                                    () -> new IllegalStateException("this host has no record of VM " + attempt.vm()))
                            .startedFor(attempt.id(), command.epoch());
                    return vmHost.markStarted(attempt.vm())
                            .thenCompose(marked -> runUnlessOver(machine))
                            .thenCompose(runs -> ifKnown(machine, MigrationOps.RECEIVE_SETTLE))
                            .thenCompose(settled -> machine.place(command.epoch(), ""))
                            .thenCompose(placed ->
                                    stepIfApplies(attempt.vm(), new VmEvent.IncomingDone(command.epoch()), now));
                })
                .thenCompose(done -> machine.status())
                .thenApply(status -> {
                    // A VM that was still on its way in has not minded what was told of its machine.
                    host.tell(new HostActor.MachineTold(
                            new MachineInfo(attempt.vm(), command.epoch(), "", status.phase(), status.reason())));
                    return new WorkerResult.Ok();
                });
    }

    private static CompletionStage<Void> runUnlessOver(RemoteMachine machine) {
        return machine.resume().exceptionallyCompose(failure -> machine.status().thenAccept(status -> {
            if (status.phase() != Phase.ENDED && status.phase() != Phase.FAILED) {
                throw new CompletionException(Causes.of(failure));
            }
        }));
    }

    /** Not before its preparation is over, which would leave files behind. A late message of an attempt must not end a VM that rests here. */
    private CompletionStage<WorkerResult> discardIncoming(Attempt attempt) {
        return preparing
                .getOrDefault(attempt, CompletableFuture.completedFuture(null))
                .exceptionally(failure -> null)
                .thenCompose(over -> vmHost.find(attempt.vm()))
                .thenCompose(record -> workers.machine(attempt.vm()).isEmpty()
                                && record.filter(found -> !isArriving(found, attempt))
                                        .isPresent()
                        ? CompletableFuture.completedStage(new WorkerResult.Ok())
                        : discard(attempt, new VmEvent.IncomingAborted()));
    }

    private static boolean isArriving(VmRecord record, Attempt attempt) {
        return record.arrival() != null
                && record.arrival().attempt().equals(attempt.id())
                && (record.startedAttempt().isEmpty() || !record.state().rests());
    }

    /** Ends this attempt's copy, whatever is left of it; a machine without the attempt's tag is left alone. */
    private CompletionStage<WorkerResult> discard(Attempt attempt, VmEvent event) {
        Optional<RemoteMachine> machine = workers.machine(attempt.vm());
        if (machine.isPresent() && !belongsTo(machine.get().tag(), attempt)) {
            return CompletableFuture.completedFuture(new WorkerResult.Ok());
        }
        return withVolumes(moving -> moving.leaves(attempt.vm()))
                .thenCompose(deleted -> lookup(attempt.vm()))
                .thenCompose(record -> record.isEmpty()
                        ? leftOver(attempt, event, machine)
                        : stepIfApplies(attempt.vm(), event, null).thenApply(stepped -> (Void) null))
                .thenCompose(stepped ->
                        machine.isPresent() && workers.machine(attempt.vm()).isPresent()
                                ? machine.get().destroy().thenCompose(ended -> vmHost.delete(attempt.vm()))
                                : CompletableFuture.completedFuture(null))
                .thenApply(done -> new WorkerResult.Ok());
    }

    /** A target that failed before its VM was taken in has left files that no actor knows of. */
    private CompletionStage<Void> leftOver(Attempt attempt, VmEvent event, Optional<RemoteMachine> machine) {
        return event instanceof VmEvent.IncomingAborted && machine.isEmpty()
                ? vmHost.delete(attempt.vm())
                : CompletableFuture.completedFuture(null);
    }

    private static boolean belongsTo(String tag, Attempt attempt) {
        return (MigrationTag.isIncoming(tag) || MigrationTag.isOutgoing(tag))
                && attempt(tag).equals(attempt);
    }

    private static Attempt attempt(String tag) {
        return Json.read(MigrationTag.attempt(tag), Attempt.class);
    }

    private RemoteMachine machine(Attempt attempt) {
        return workers.machine(attempt.vm())
                .filter(m -> belongsTo(m.tag(), attempt))
                .orElseThrow(() -> new IllegalStateException(
                        "the machine of VM " + attempt.vm() + " is not part of this migration any more"));
    }

    private RemoteMachine machineAt(String vm, long epoch) {
        return workers.machine(vm)
                .filter(m -> m.epoch() == epoch)
                .orElseThrow(() -> new IllegalStateException("VM " + vm + " does not run here at epoch " + epoch));
    }

    private CompletionStage<Optional<VmRecord>> lookup(String vm) {
        return ask(done -> new HostActor.Lookup(vm, done::complete));
    }

    private CompletionStage<Boolean> takeIn(VmRecord record, RemoteMachine machine) {
        return ask(done -> new HostActor.TakeIn(record, machine, () -> done.complete(true)));
    }

    /** Fails when the VM's life has no such step now. */
    private CompletionStage<VmReply> step(String vm, VmEvent event, VmRecord record) {
        return stepIfApplies(vm, event, record).thenApply(reply -> {
            if (!reply.ok()) {
                throw new IllegalStateException(reply.message());
            }
            return reply;
        });
    }

    /** A step that was made before, by a command that is repeated, is no failure. */
    private CompletionStage<VmReply> stepIfApplies(String vm, VmEvent event, VmRecord record) {
        return ask(done -> new HostActor.Step(vm, event, record, done::complete));
    }

    private <T> CompletionStage<T> ask(Function<CompletableFuture<T>, HostActor.Command> message) {
        CompletableFuture<T> answer = new CompletableFuture<>();
        host.tell(message.apply(answer));
        return answer.orTimeout(QUICK.toMillis(), java.util.concurrent.TimeUnit.MILLISECONDS);
    }

    private static WorkerResult round(JsonNode reply) {
        return new WorkerResult.Round(Json.read(reply.toString(), RoundStats.class));
    }
}
