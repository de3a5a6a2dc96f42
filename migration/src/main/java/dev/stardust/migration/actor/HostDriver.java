package dev.stardust.migration.actor;

import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.RoundProgress;
import dev.stardust.migration.core.WorkerCommand;
import dev.stardust.migration.core.WorkerResult;
import dev.stardust.migration.postcopy.PostCopies;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.MigrationReport;
import dev.stardust.vm.host.move.MovingDisks;
import dev.stardust.vm.host.service.MovingVolumes;
import dev.stardust.vm.host.service.VmHost;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Mirrors;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.Workers;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Executes the commands of the migration state machines on a real host. Worker processes transfer the data; the {@link
 * HostActor} and the VM's files record which host owns the VM.
 */
public final class HostDriver implements WorkerDriver {
    private final LocalVms copies;
    private final SourceDriver source;
    private final TargetDriver target;

    /**
     * Creates a driver.
     *
     * @param self this host's id
     * @param data the node's data directory
     * @param endpoint the UDP HOST:PORT that other hosts stream to
     */
    public HostDriver(
            String self, Path data, String endpoint, VmHost vmHost, Workers workers, ActorRef<HostActor.Command> host) {
        copies = new LocalVms(self, data, endpoint, vmHost, workers, host);
        source = new SourceDriver(copies);
        target = new TargetDriver(copies);
    }

    /** Enables the migration of volumes. Call before use. */
    public HostDriver taking(MovingVolumes moving) {
        copies.volumes = Optional.of(moving);
        return this;
    }

    /**
     * Enables page reuse: pages that the target already has are not sent, and a departed VM's memory is cached for its
     * return. Call before use.
     */
    public HostDriver sparing(PageOffers pages) {
        copies.offers = Optional.of(pages);
        return this;
    }

    /** Lets disks move as chunks, and be compared with what this host has of them. Call before use. */
    public HostDriver reusingDisks(MovingDisks disks, Executor blocking) {
        copies.disks = Optional.of(disks);
        copies.blocking = new BlockingTasks(blocking);
        return this;
    }

    /** Enables incoming post-copy migrations. Call before use. */
    public HostDriver postCopying(PostCopies incoming) {
        copies.postCopies = Optional.of(incoming);
        return this;
    }

    /** Sets how a guest is asked for its free pages, which are not sent. Call before use. */
    public HostDriver skippingFree(Function<String, CompletionStage<byte[]>> pages) {
        copies.freePages = pages;
        return this;
    }

    /** Sets how to find out that a user has woken a sleeping VM during its migration. Call before use. */
    public HostDriver keepingAwake(Function<String, CompletionStage<Boolean>> wasWoken) {
        copies.wasWoken = wasWoken;
        return this;
    }

    /** Sets a callback that runs before a worker opens a stream. Call before use. */
    public HostDriver announcing(Runnable stream) {
        copies.beforeStream = stream;
        return this;
    }

    /** Sets whether the page stream is encrypted. Call before use. */
    public HostDriver sealing(boolean on) {
        copies.encrypts = on;
        return this;
    }

    @Override
    public CompletionStage<String> offered(String vm, String spec) {
        return source.offered(vm, spec);
    }

    @Override
    public UnaryOperator<RoundProgress> followCopies(Attempt attempt, String spec, int mibPerSecond) {
        List<String> names = Mirrors.namesOf(Json.read(spec, ResolvedSpec.class));
        return copies.disks
                .map(disks -> disks.followCopies(names, attempt.id(), attempt.target(), mibPerSecond))
                .<UnaryOperator<RoundProgress>>map(sent -> round -> round.plus(sent.doneBlocks(), sent.totalBlocks()))
                .orElseGet(UnaryOperator::identity);
    }

    @Override
    public CompletionStage<?> pace(Attempt attempt, int mibPerSecond) {
        return source.pace(attempt, mibPerSecond);
    }

    @Override
    public CompletionStage<RoundProgress> soFar(Attempt attempt) {
        return caught(() -> source.soFar(attempt));
    }

    @Override
    public boolean isQueued(Attempt attempt) {
        return source.isQueued(attempt);
    }

    @Override
    public boolean hasOfferedMachine(String vm) {
        return source.hasOfferedMachine(vm);
    }

    @Override
    public RoundProgress prepared(String attempt) {
        return target.prepared(attempt);
    }

    @Override
    public CompletionStage<Boolean> servePages(Attempt attempt, String session, int mibPerSecond) {
        return caught(() -> source.servePages(attempt, session, mibPerSecond));
    }

    @Override
    public void report(String vm, String progress, Runnable cancel) {
        copies.host.tell(new MigrationReport(vm, progress, cancel));
    }

    @Override
    public CompletionStage<byte[]> indexPiece(String id, long offset) {
        return target.indexPiece(id, offset);
    }

    @Override
    public CompletionStage<WorkerResult> startSend(WorkerCommand.StartSend command, IndexSource from) {
        return caught(() -> source.startSend(command, from));
    }

    @Override
    public CompletionStage<WorkerResult> run(WorkerCommand command) {
        return caught(() -> begin(command));
    }

    private static <T> CompletionStage<T> caught(Supplier<CompletionStage<T>> work) {
        try {
            return work.get();
        } catch (RuntimeException e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    private CompletionStage<WorkerResult> begin(WorkerCommand command) {
        if (command instanceof WorkerCommand.Inspect c) {
            return copies.inspect(c).thenApply(WorkerResult.Report::new);
        }
        if (command instanceof WorkerCommand.Withdraw c) {
            return withdraw(c.attempt());
        }
        if (command instanceof WorkerCommand.StartSend c) {
            return source.startSend(c, IndexSource.NONE);
        }
        if (command instanceof WorkerCommand.Round c) {
            return source.sendRound(c);
        }
        if (command instanceof WorkerCommand.PauseAndFinal c) {
            return source.sendFinal(c.attempt());
        }
        if (command instanceof WorkerCommand.ResumeSource c) {
            return source.resumeSource(c);
        }
        if (command instanceof WorkerCommand.DiscardSource c) {
            return source.discard(c.attempt());
        }
        if (command instanceof WorkerCommand.PrepareIncoming c) {
            return target.prepare(c);
        }
        if (command instanceof WorkerCommand.ReceiveAndHold c) {
            return target.hold(c.attempt());
        }
        if (command instanceof WorkerCommand.ResumeTarget c) {
            return target.resumeTarget(c);
        }
        return target.discardIncoming(((WorkerCommand.DiscardIncoming) command).attempt());
    }

    /** Inspects first, because a machine's tag is known only after its worker has responded to this node. */
    private CompletionStage<WorkerResult> withdraw(Attempt attempt) {
        return copies.inspect(new WorkerCommand.Inspect(attempt.vm(), attempt.id()))
                .thenCompose(known -> attempt.source().equals(copies.self)
                        ? source.stopSending(attempt)
                        : target.stopReceiving(attempt));
    }
}
