package dev.stardust.migration.actor;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.MachineReport;
import dev.stardust.migration.core.MachineReport.Kind;
import dev.stardust.migration.core.Terms;
import dev.stardust.migration.core.WorkerCommand;
import dev.stardust.migration.core.WorkerResult;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.MigrationTag;
import dev.stardust.vm.actor.MovingVolumes;
import dev.stardust.vm.actor.VmEvent;
import dev.stardust.vm.actor.VmHost;
import dev.stardust.vm.actor.VmRecord;
import dev.stardust.vm.actor.VmReply;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.worker.RemoteMachine;
import dev.stardust.vm.worker.Workers;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;

/** What both sides of a migration work with on one host: its copies of VMs, in workers, files and actors. Set up before it is used. */
final class HostCopies {
    static final Duration QUICK = Duration.ofSeconds(15);

    /** The cores give up before. */
    static final Duration LONG = Duration.ofSeconds(Terms.LONGEST_S);

    final String self;
    final Path aeronFolder;
    final String endpoint;
    final VmHost vmHost;
    final Workers workers;
    final ActorRef<HostActor.Command> host;
    final OfferedIndexes indexes = new OfferedIndexes();
    boolean seals;
    BooleanSupplier takesOver = () -> false;
    Runnable streamComes = () -> {};
    Optional<MovingVolumes> volumes = Optional.empty();
    Optional<PageOffers> offers = Optional.empty();

    HostCopies(
            String self, Path data, String endpoint, VmHost vmHost, Workers workers, ActorRef<HostActor.Command> host) {
        this.self = self;
        this.aeronFolder = DataLayout.aeron(data);
        this.endpoint = endpoint;
        this.vmHost = vmHost;
        this.workers = workers;
        this.host = host;
    }

    /** What the worker and the files say, not what this process remembers. */
    CompletionStage<MachineReport> inspect(WorkerCommand.Inspect command) {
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

    CompletionStage<?> withVolumes(Function<MovingVolumes, CompletionStage<?>> work) {
        return volumes.map(work).orElseGet(() -> CompletableFuture.completedStage(null));
    }

    /** Ends this attempt's copy, whatever is left of it; a machine without the attempt's tag is left alone. */
    CompletionStage<WorkerResult> discard(Attempt attempt, VmEvent event) {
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

    static boolean belongsTo(String tag, Attempt attempt) {
        return (MigrationTag.isIncoming(tag) || MigrationTag.isOutgoing(tag))
                && attempt(tag).equals(attempt);
    }

    private static Attempt attempt(String tag) {
        return Json.read(MigrationTag.attempt(tag), Attempt.class);
    }

    /** The VM's machine here, if it is part of that attempt. */
    Optional<RemoteMachine> tagged(Attempt attempt) {
        return workers.machine(attempt.vm()).filter(m -> belongsTo(m.tag(), attempt));
    }

    RemoteMachine machine(Attempt attempt) {
        return tagged(attempt)
                .orElseThrow(() -> new IllegalStateException(
                        "the machine of VM " + attempt.vm() + " is not part of this migration any more"));
    }

    CompletionStage<Optional<VmRecord>> lookup(String vm) {
        return ask(done -> new HostActor.Lookup(vm, done::complete));
    }

    CompletionStage<Boolean> takeIn(VmRecord record, RemoteMachine machine) {
        return ask(done -> new HostActor.TakeIn(record, machine, () -> done.complete(true)));
    }

    /** Fails when the VM's life has no such step now. */
    CompletionStage<VmReply> step(String vm, VmEvent event, VmRecord record) {
        return stepIfApplies(vm, event, record).thenApply(reply -> {
            if (!reply.ok()) {
                throw new IllegalStateException(reply.message());
            }
            return reply;
        });
    }

    /** A step that was made before, by a command that is repeated, is no failure. */
    CompletionStage<VmReply> stepIfApplies(String vm, VmEvent event, VmRecord record) {
        return ask(done -> new HostActor.Step(vm, event, record, done::complete));
    }

    private <T> CompletionStage<T> ask(Function<CompletableFuture<T>, HostActor.Command> message) {
        CompletableFuture<T> answer = new CompletableFuture<>();
        host.tell(message.apply(answer));
        return answer.orTimeout(QUICK.toMillis(), java.util.concurrent.TimeUnit.MILLISECONDS);
    }

    static WorkerResult handedOver(JsonNode reply) {
        return new WorkerResult.HandedOver(reply.path("handedOver").asBoolean());
    }
}
