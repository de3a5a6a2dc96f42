package dev.stardust.migration.actor;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Compare;
import dev.stardust.cluster.registry.Entry;
import dev.stardust.cluster.registry.Registry;
import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.cluster.registry.Txn;
import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.Effect;
import dev.stardust.migration.core.Event;
import dev.stardust.migration.core.MachineReport;
import dev.stardust.migration.core.MigrationCore;
import dev.stardust.migration.core.MigrationLimits;
import dev.stardust.migration.core.MigrationPhase;
import dev.stardust.migration.core.MigrationRecord;
import dev.stardust.migration.core.MigrationRouting;
import dev.stardust.migration.core.MigrationSourceCore;
import dev.stardust.migration.core.MigrationTargetCore;
import dev.stardust.migration.core.PeerMessage;
import dev.stardust.migration.core.RoundSoFar;
import dev.stardust.migration.core.Terms;
import dev.stardust.migration.core.WorkerCommand;
import dev.stardust.migration.core.WorkerResult;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VolumeEntry;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.Scheduler;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.AskPattern;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;

/**
 * The actor, at {@code /user/migrations}, that runs a host's incoming and outgoing live migrations. It holds at most
 * one {@link MigrationCore} state machine per VM and executes its effects.
 */
public final class Migrations extends AbstractBehavior<Migrations.Command> {
    /** The actor's name. */
    public static final String NAME = "migrations";

    private static final Duration RECOVERY_SCAN_INTERVAL = Duration.ofSeconds(3);
    private static final Duration PIECE_WITHIN = Duration.ofSeconds(5);
    private static final Duration PROGRESS_POLL_INTERVAL = Duration.ofSeconds(1);
    private static final String CANCELLED = "the migration was cancelled";
    private static final String PROGRESS_TIMER = "glance";

    /** A message to this actor. */
    public interface Command {}

    /**
     * Starts migrating a VM from this host.
     *
     * @param spec the VM spec from which the target creates its machine
     */
    public record Migrate(Attempt attempt, String spec, Terms terms, ActorRef<Answer> replyTo)
            implements Command, ClusterMessage {
        public Migrate {
            terms = Objects.requireNonNullElse(terms, Terms.USUAL);
        }
    }

    /** Cancels an outgoing migration, unless it is too late. */
    public record Cancel(String vm, ActorRef<Answer> replyTo) implements Command, ClusterMessage {}

    /**
     * The response to {@link Migrate} or {@link Cancel}. {@code code} is null if the request was accepted.
     *
     * @param noMigration whether a cancellation found nothing to cancel
     */
    public record Answer(
            ErrorCode code, String message, @JsonInclude(JsonInclude.Include.NON_DEFAULT) boolean noMigration)
            implements ClusterMessage {
        public Answer(ErrorCode code, String message) {
            this(code, message, false);
        }
    }

    /** Asks for the progress of a migration. */
    public record GetProgress(String attempt, ActorRef<MigrationProgress> replyTo) implements Command, ClusterMessage {}

    /** Returns the id for {@link GetProgress} of a VM's latest migration from that epoch. */
    public static String latestOf(String vm, long epoch) {
        return "latest/" + vm + "@" + epoch;
    }

    /** Asks a migration's target for a piece of the page index that its session named. See {@link IndexSource}. */
    public record GetIndex(String id, long offset, ActorRef<IndexPiece> replyTo) implements Command, ClusterMessage {}

    /** The response to {@link GetIndex}. */
    @SuppressWarnings("ArrayRecordComponent") // Never compared.
    public record IndexPiece(byte[] bytes) implements ClusterMessage {}

    /** A local notification: a worker reports that the guest of an outgoing migration is paused. */
    public record GuestPaused(String vm) implements Command {}

    /** A local notification: a worker died, and the VM's machine with it. */
    public record MachineLost(String vm, String reason) implements Command {}

    private record CoreEvent(Run run, Event event) implements Command {}

    /** The VM spec to send to the target is ready. */
    private record Offered(Migrate order, String spec, Throwable failure) implements Command {}

    private record RecoveryScan() implements Command {}

    /** A timer tick to poll a worker for the progress of the current round. */
    private record PollProgress(Attempt attempt) implements Command {}

    private record RoundProgress(Attempt attempt, RoundSoFar round) implements Command {}

    private record Found(String vm, MachineReport report) implements Command {}

    /** A running migration state machine. */
    private static final class Run {
        private final MigrationCore core;
        private final String vm;
        private final String attempt;
        private final boolean source;
        private final Set<Object> timers = new HashSet<>();
        private int mibPerSecond;
        private UnaryOperator<RoundSoFar> withCopies = UnaryOperator.identity();
        private boolean hasTimeout;
        /** The name of the target host; null unless this process has started the migration. */
        private String target;

        Run(MigrationCore core, String vm, String attempt, boolean source) {
            this.core = core;
            this.vm = vm;
            this.attempt = attempt;
            this.source = source;
        }

        /** Returns the key of a timer that is cancelled when the migration finishes. */
        Object timer(String name) {
            Object key = Map.entry(this, name);
            timers.add(key);
            return key;
        }
    }

    private final ActorRef<Command> me;
    private final TimerScheduler<Command> timers;
    private final String self;
    private final Registry registry;
    private final WorkerDriver worker;
    private final Function<String, ActorRef<Command>> peers;
    private final Supplier<Set<String>> localVms;
    private final MigrationLimits limits;
    private final Map<String, Run> runs = new HashMap<>();
    private final ProgressTracker progress = new ProgressTracker();

    private Migrations(
            ActorContext<Command> context,
            TimerScheduler<Command> timers,
            String self,
            Registry registry,
            WorkerDriver worker,
            Function<String, ActorRef<Command>> peers,
            Supplier<Set<String>> localVms,
            MigrationLimits limits) {
        super(context);
        // Inside withTimers, Pekko cannot infer the logger name, and would log under its own.
        context.setLoggerName(Migrations.class);
        this.me = context.getSelf();
        this.timers = timers;
        this.self = self;
        this.registry = registry;
        this.worker = worker;
        this.peers = peers;
        this.localVms = localVms;
        this.limits = limits;
        timers.startTimerWithFixedDelay(new RecoveryScan(), RECOVERY_SCAN_INTERVAL);
    }

    /**
     * Creates the actor.
     *
     * @param self the host's id
     * @param peers finds this actor on another host
     * @param localVms the names of the VMs that have any state on this host; polled to find migrations that a
     *     crashed node left unfinished
     */
    public static Behavior<Command> create(
            String self,
            Registry registry,
            WorkerDriver worker,
            Function<String, ActorRef<Command>> peers,
            Supplier<Set<String>> localVms,
            MigrationLimits limits) {
        return Behaviors.setup(context -> Behaviors.withTimers(
                timers -> new Migrations(context, timers, self, registry, worker, peers, localVms, limits)));
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(Migrate.class, this::onMigrate)
                .onMessage(Offered.class, this::onOffered)
                .onMessage(Cancel.class, this::onCancel)
                .onMessage(GetProgress.class, this::onGetProgress)
                .onMessage(GetIndex.class, this::onGetIndex)
                .onMessage(PollProgress.class, this::onPollProgress)
                .onMessage(RoundProgress.class, this::onRoundProgress)
                .onMessage(PostCopyReport.class, this::onPostCopyReport)
                .onMessage(PeerWire.class, this::onPeerWire)
                .onMessage(GuestPaused.class, this::onGuestPaused)
                .onMessage(MachineLost.class, this::onMachineLost)
                .onMessage(CoreEvent.class, m -> feed(m.run(), m.event()))
                .onMessage(RecoveryScan.class, m -> onRecoveryScan())
                .onMessage(Found.class, this::onFound)
                .build();
    }

    private Behavior<Command> onMigrate(Migrate m) {
        if (runs.containsKey(m.attempt().vm())) {
            m.replyTo().tell(alreadyMigrating(m.attempt().vm()));
            return this;
        }
        worker.offered(m.attempt().vm(), m.spec())
                .whenComplete((spec, failure) -> me.tell(new Offered(m, spec, failure)));
        return this;
    }

    private Behavior<Command> onOffered(Offered m) {
        Attempt attempt = m.order().attempt();
        if (m.failure() != null) {
            ErrorCode code = Causes.of(m.failure()) instanceof ClusterException e ? e.code() : ErrorCode.INTERNAL;
            m.order().replyTo().tell(new Answer(code, Causes.text(m.failure())));
            return this;
        }
        if (runs.containsKey(attempt.vm())) {
            m.order().replyTo().tell(alreadyMigrating(attempt.vm()));
            return this;
        }
        Terms terms = m.order().terms();
        if (terms.postCopy() && OfferFields.in(m.spec()).diskChunks() == null) {
            m.order()
                    .replyTo()
                    .tell(
                            new Answer(
                                    ErrorCode.REFUSED,
                                    "cannot migrate VM " + attempt.vm()
                                            + " by post-copy: its worker did not list the chunks of its disks. Try again, or omit --post-copy"));
            return this;
        }
        progress.open(attempt.id(), latestOf(attempt.vm(), attempt.epoch()));
        m.order().replyTo().tell(new Answer(null, ""));
        MigrationLimits own = terms.over(limits);
        if (SuspendedOffer.in(m.spec()).isPaused()) {
            own = own.withoutDowntimeLimit(); // Throttling would resume the guest.
        }
        begin(
                MigrationSourceCore.start(attempt, OfferFields.withTerms(m.spec(), terms), own),
                attempt.vm(),
                attempt.id(),
                true);
        Run run = runs.get(attempt.vm());
        run.mibPerSecond = terms.mibPerSecond();
        run.withCopies = worker.followCopies(attempt, m.spec(), terms.mibPerSecond());
        run.hasTimeout = terms.timeoutS() > 0;
        run.target = Picture.of(registry.now()).hostName(attempt.target());
        timers.startTimerWithFixedDelay(run.timer(PROGRESS_TIMER), new PollProgress(attempt), PROGRESS_POLL_INTERVAL);
        return this;
    }

    private Behavior<Command> onCancel(Cancel m) {
        Run run = runs.get(m.vm());
        if (run == null || !run.source) {
            String why = run == null
                    ? notMigrating(m.vm())
                    : "too late to cancel the migration: VM " + m.vm()
                            + " has already moved. After --post-copy, it needs its previous host for as long as 'stardust ps' shows an operation";
            m.replyTo().tell(new Answer(ErrorCode.CONFLICT, why, run == null));
            return this;
        }
        m.replyTo().tell(new Answer(null, ""));
        return feed(run, new Event.Cancel(CANCELLED));
    }

    /** Returns the refusal of a {@link Cancel} for a VM without a migration. */
    public static String notMigrating(String vm) {
        return "VM " + vm + " is not being migrated";
    }

    private static Answer alreadyMigrating(String vm) {
        return new Answer(
                ErrorCode.CONFLICT, "VM " + vm + " is already being migrated: wait for that migration to finish");
    }

    private Behavior<Command> onGetProgress(GetProgress m) {
        RoundSoFar prepared = worker.prepared(m.attempt());
        m.replyTo().tell(prepared == null ? progress.read(m.attempt()) : MigrationProgress.ofTarget(prepared));
        return this;
    }

    private Behavior<Command> onPostCopyReport(PostCopyReport m) {
        progress.postCopy(m.attempt().id(), m.progress());
        Run run = runs.get(m.attempt().vm());
        worker.servePages(m.attempt(), m.progress().session(), run == null ? 0 : run.mibPerSecond)
                .whenComplete((has, failure) -> m.replyTo()
                        .tell(new Answer(failure != null ? ErrorCode.CONFLICT : has ? null : ErrorCode.NOT_FOUND, "")));
        return this;
    }

    private Behavior<Command> onPollProgress(PollProgress m) {
        Run run = runs.get(m.attempt().vm());
        if (run != null && worker.isQueued(m.attempt())) {
            progress.queued(run.attempt, System.nanoTime());
            reportToVm(run);
            return this;
        }
        if (run != null && !run.hasTimeout && progress.isStalled(run.attempt, System.nanoTime())) {
            later(
                    run,
                    new Event.Cancel("the migration made no progress for " + ProgressTracker.STALL_LIMIT.toMinutes()
                            + " minutes: see the logs of both hosts, or wait longer with --timeout"));
        }
        if (run != null && run.core.phase() == MigrationPhase.PREPARING && !worker.hasOfferedMachine(run.vm)) {
            later(run, new Event.Cancel(SourceDriver.CHANGED));
        }
        CompletionStage<RoundSoFar> soFar = run == null || run.core.phase() != MigrationPhase.PREPARING
                ? worker.soFar(m.attempt())
                : AskPattern.<Command, MigrationProgress>ask(
                                peers.apply(m.attempt().target()),
                                replyTo -> new GetProgress(m.attempt().id(), replyTo),
                                PIECE_WITHIN,
                                getContext().getSystem().scheduler())
                        .thenApply(target -> Objects.requireNonNullElse(target.going(), RoundSoFar.NONE))
                        .thenApply(run.withCopies);
        soFar.thenAccept(round -> me.tell(new RoundProgress(m.attempt(), round)));
        return this;
    }

    private Behavior<Command> onRoundProgress(RoundProgress m) {
        progress.roundProgress(m.attempt().id(), m.round());
        Optional.ofNullable(runs.get(m.attempt().vm())).ifPresent(this::reportToVm);
        return this;
    }

    /** Tells the VM's actor how far the migration is, and how to cancel it. */
    private void reportToVm(Run run) {
        if (run.target != null) {
            worker.report(
                    run.vm,
                    progress.read(run.attempt).describe(run.target),
                    () -> later(run, new Event.Cancel(CANCELLED)));
        }
    }

    private Behavior<Command> onGetIndex(GetIndex m) {
        worker.indexPiece(m.id(), m.offset()).thenAccept(bytes -> m.replyTo().tell(new IndexPiece(bytes)));
        return this;
    }

    private Behavior<Command> onPeerWire(PeerWire wire) {
        PeerMessage message = wire.message().orElse(null);
        if (message == null) {
            return this;
        }
        Attempt attempt = message.attempt();
        Run run = runs.get(attempt.vm());
        switch (MigrationRouting.route(self, message, run != null)) {
            case TO_CORE -> {
                if (run.source) {
                    progress.heard(run.attempt, message);
                }
                feed(run, new Event.Peer(message));
            }
            case NEW_TARGET -> begin(MigrationTargetCore.answering(message, limits), attempt.vm(), attempt.id(), false);
            case RECOVER_TARGET ->
                begin(MigrationTargetCore.recover(attempt, limits), attempt.vm(), attempt.id(), false);
            case DROP ->
                getContext().getLog().debug("dropped a '{}' message that belongs to no running migration", wire.kind());
        }
        return this;
    }

    private Behavior<Command> onGuestPaused(GuestPaused m) {
        Run run = runs.get(m.vm());
        if (run != null) {
            progress.paused(run.attempt);
            feed(run, new Event.GuestPaused());
        }
        return this;
    }

    private Behavior<Command> onMachineLost(MachineLost m) {
        Run run = runs.get(m.vm());
        return run == null ? this : feed(run, new Event.WorkerLost(m.reason()));
    }

    /**
     * Level-triggered recovery: this periodic scan eventually finds every migration that a crashed node left
     * unfinished.
     */
    private Behavior<Command> onRecoveryScan() {
        runs.values().forEach(this::checkTargetAlive);
        Set<String> vms = new HashSet<>(localVms.get());
        for (Entry entry : registry.now().under("migrations/")) {
            String vm = entry.key().substring("migrations/".length());
            if (record(vm)
                    .filter(r -> r.state() == MigrationRecord.State.OPEN
                            && r.attempt().source().equals(self))
                    .isPresent()) {
                vms.add(vm);
            }
        }
        for (String vm : vms) {
            if (!runs.containsKey(vm)) {
                worker.run(new WorkerCommand.Inspect(vm, "")).whenComplete((result, failure) -> {
                    if (failure == null && result instanceof WorkerResult.Report report) {
                        me.tell(new Found(vm, report.report()));
                    }
                });
            }
        }
        return this;
    }

    private void checkTargetAlive(Run run) {
        if (run.source && run.core.phase() == MigrationPhase.COMMITTING) {
            registry.current().thenAccept(state -> {
                if (!Picture.of(state).mayRunAhead(run.vm)) {
                    later(run, new Event.TargetEnded());
                }
            });
        }
    }

    private Behavior<Command> onFound(Found m) {
        boolean busy = runs.containsKey(m.vm());
        switch (MigrationRouting.recovery(self, record(m.vm()), m.report(), busy)) {
            case SOURCE -> {
                String attempt = m.report().attempt().map(Attempt::id).orElse("");
                begin(MigrationSourceCore.recover(self, m.vm(), limits), m.vm(), attempt, true);
            }
            case TARGET -> {
                Attempt attempt = m.report().attempt().orElseThrow();
                begin(MigrationTargetCore.recover(attempt, limits), m.vm(), attempt.id(), false);
            }
            case NONE -> {}
        }
        return this;
    }

    private Optional<MigrationRecord> record(String vm) {
        try {
            return registry.now().get(MigrationRecord.key(vm)).map(e -> MigrationRecord.parse(vm, e.value()));
        } catch (IllegalArgumentException e) {
            getContext().getLog().warn("cannot parse a migration record in the cluster state", e);
            return Optional.empty();
        }
    }

    private Behavior<Command> begin(MigrationCore core, String vm, String attempt, boolean source) {
        Run run = new Run(core, vm, attempt, source);
        runs.put(vm, run);
        getContext()
                .getLog()
                .info("VM {}: this host is the {} of migration {}", vm, source ? "source" : "target", attempt);
        return feed(run, new Event.Start());
    }

    private Behavior<Command> feed(Run run, Event event) {
        if (event instanceof Event.WorkerDone done
                && done.command() instanceof WorkerCommand.PauseAndFinal
                && done.result() instanceof WorkerResult.Round last) {
            progress.round(run.attempt, last.stats(), true);
        }
        if (runs.get(run.vm) == run) {
            if (event instanceof Event.WorkerDone done && done.command() instanceof WorkerCommand.StartSend) {
                reportToVm(run);
            }
            for (Effect effect : run.core.on(event)) {
                apply(run, effect);
            }
        }
        return this;
    }

    private void apply(Run run, Effect effect) {
        if (effect instanceof Effect.CommitTxn e) {
            registry.commit(ofThisProcess(VolumeEntry.along(e.txn(), run.vm, registry.now())))
                    .whenComplete((result, failure) -> later(
                            run,
                            failure == null
                                    ? new Event.TxnDone(e.txn().requestId(), result.applied(), result.revision())
                                    : new Event.TxnUnknown(e.txn().requestId())));
        } else if (effect instanceof Effect.ReadRegistry e) {
            read(e).whenComplete((state, failure) -> later(
                    run,
                    failure == null
                            ? new Event.RegistryRead(e.readId(), state.get(e.key()))
                            : new Event.RegistryReadFailed(e.readId())));
        } else if (effect instanceof Effect.Tell e) {
            peers.apply(e.host()).tell(PeerWire.of(e.message()));
        } else if (effect instanceof Effect.Worker e) {
            command(run, e.command());
        } else if (effect instanceof Effect.SetTimer e) {
            timers.startSingleTimer(
                    run.timer(e.name()), new CoreEvent(run, new Event.Timer(e.name())), Duration.ofMillis(e.delayMs()));
        } else if (effect instanceof Effect.Report e) {
            report(run, e);
        } else if (effect instanceof Effect.RoundReport e) {
            progress.round(run.attempt, e.stats(), false);
            progress.decided(run.attempt, e.decision());
        } else if (effect instanceof Effect.Finished e) {
            finish(run, e);
        }
    }

    /**
     * Makes the transaction fail once the node has registered again. Otherwise a delayed abort from a dead process
     * could take back a guest that its successor runs.
     */
    private Txn ofThisProcess(Txn txn) {
        return registry.now()
                .get(Kind.HOSTS.key(self))
                .map(entered -> new Txn(
                        txn.requestId() + "@" + entered.modRevision(),
                        Stream.concat(
                                        txn.when().stream(),
                                        Stream.of(new Compare.AtRevision(entered.key(), entered.modRevision())))
                                .toList(),
                        txn.then(),
                        txn.otherwise()))
                .orElse(txn);
    }

    private CompletionStage<RegistryState> read(Effect.ReadRegistry read) {
        return read.glance() ? CompletableFuture.completedStage(registry.now()) : registry.current();
    }

    private void command(Run run, WorkerCommand command) {
        CompletionStage<WorkerResult> done = command instanceof WorkerCommand.StartSend start
                ? startSend(start, run.mibPerSecond)
                : worker.run(command);
        done.whenComplete((result, failure) -> {
            if (failure != null) {
                later(run, new Event.WorkerFailed(command, Causes.text(failure)));
                return;
            }
            later(run, new Event.WorkerDone(command, result));
        });
        if (command instanceof WorkerCommand.DiscardSource) {
            progress.resumed(run.attempt);
        }
    }

    private CompletionStage<WorkerResult> startSend(WorkerCommand.StartSend start, int mibPerSecond) {
        ActorRef<Command> target = peers.apply(start.attempt().target());
        Scheduler timer = getContext().getSystem().scheduler();
        CompletionStage<WorkerResult> started =
                worker.startSend(start, (id, offset) -> AskPattern.<Command, IndexPiece>ask(
                                target, told -> new GetIndex(id, offset, told), PIECE_WITHIN, timer)
                        .thenApply(IndexPiece::bytes));
        return mibPerSecond == 0
                ? started
                : started.thenCompose(
                        result -> worker.pace(start.attempt(), mibPerSecond).thenApply(paced -> result));
    }

    private void report(Run run, Effect.Report report) {
        String detail = report.detail() == null || report.detail().isEmpty() ? "" : ": " + report.detail();
        getContext().getLog().info("VM {}: migration {}{}", run.vm, report.phase(), detail);
        if (run.source) {
            progress.phase(run.attempt, report);
            reportToVm(run);
            if (report.phase() == MigrationPhase.DISCARDING) {
                progress.resumed(run.attempt);
            }
        }
    }

    private void finish(Run run, Effect.Finished finished) {
        getContext().getLog().info("VM {}: migration finished: {} {}", run.vm, finished.outcome(), finished.reason());
        if (run.source) {
            progress.ended(run.attempt, finished);
        }
        runs.remove(run.vm);
        run.timers.forEach(timers::cancel);
    }

    private void later(Run run, Event event) {
        me.tell(new CoreEvent(run, event));
    }
}
