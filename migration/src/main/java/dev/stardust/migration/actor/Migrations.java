package dev.stardust.migration.actor;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.Event;
import dev.stardust.migration.core.MachineReport;
import dev.stardust.migration.core.MigrationCore;
import dev.stardust.migration.core.MigrationLimits;
import dev.stardust.migration.core.MigrationOptions;
import dev.stardust.migration.core.MigrationRouting;
import dev.stardust.migration.core.MigrationSourceCore;
import dev.stardust.migration.core.MigrationTargetCore;
import dev.stardust.migration.core.PeerMessage;
import dev.stardust.migration.core.RoundProgress;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;

/**
 * The actor, at {@code /user/migrations}, that runs a host's incoming and outgoing live migrations. It holds at most
 * one {@link MigrationRun} per VM, and routes requests, events and the messages of other hosts to it.
 */
public final class Migrations extends AbstractBehavior<Migrations.Command> {
    /** The actor's name. */
    public static final String NAME = "migrations";

    /** A message to this actor. */
    public interface Command {}

    /**
     * Starts migrating a VM from this host.
     *
     * @param spec the VM spec from which the target creates its machine
     */
    public record Migrate(Attempt attempt, String spec, MigrationOptions terms, ActorRef<Response> replyTo)
            implements Command, ClusterMessage {
        public Migrate {
            terms = Objects.requireNonNullElse(terms, MigrationOptions.USUAL);
        }
    }

    /** Cancels an outgoing migration, unless it is too late. */
    public record Cancel(String vm, ActorRef<Response> replyTo) implements Command, ClusterMessage {}

    /**
     * The response to {@link Migrate} or {@link Cancel}. {@code code} is null if the request was accepted.
     *
     * @param noMigration whether a cancellation found nothing to cancel
     */
    public record Response(
            ErrorCode code, String message, @JsonInclude(JsonInclude.Include.NON_DEFAULT) boolean noMigration)
            implements ClusterMessage {
        public Response(ErrorCode code, String message) {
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

    record CoreEvent(MigrationRun run, Event event) implements Command {}

    /** The VM spec to send to the target is ready. */
    private record Offered(Migrate order, String spec, Throwable failure) implements Command {}

    private record RecoveryScan() implements Command {}

    /** A timer tick to poll a worker for the progress of the current round. */
    record PollProgress(MigrationRun run, Attempt attempt) implements Command {}

    record ProgressPolled(Attempt attempt, RoundProgress round) implements Command {}

    record Found(String vm, MachineReport report) implements Command {}

    private final MigrationRun.Host host;
    private final WorkerDriver worker;
    private final MigrationRecovery recovery;
    private final MigrationLimits limits;
    private final Map<String, MigrationRun> runs = new HashMap<>();
    private final ProgressTracker progress = new ProgressTracker();

    private Migrations(
            ActorContext<Command> context,
            TimerScheduler<Command> timers,
            String self,
            KvStore kvStore,
            WorkerDriver worker,
            Function<String, ActorRef<Command>> peers,
            Supplier<Set<String>> localVms,
            MigrationLimits limits) {
        super(context);
        // Inside withTimers, Pekko cannot infer the logger name, and would log under its own.
        context.setLoggerName(Migrations.class);
        this.worker = worker;
        this.limits = limits;
        host = new MigrationRun.Host(
                self,
                kvStore,
                worker,
                peers,
                progress,
                context.getSelf(),
                timers,
                context.getSystem().scheduler());
        recovery = new MigrationRecovery(host, localVms, limits);
        timers.startTimerWithFixedDelay(new RecoveryScan(), MigrationRecovery.SCAN_INTERVAL);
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
            KvStore kvStore,
            WorkerDriver worker,
            Function<String, ActorRef<Command>> peers,
            Supplier<Set<String>> localVms,
            MigrationLimits limits) {
        return Behaviors.setup(context -> Behaviors.withTimers(
                timers -> new Migrations(context, timers, self, kvStore, worker, peers, localVms, limits)));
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
                .onMessage(ProgressPolled.class, this::onProgressPolled)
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
                .whenComplete((spec, failure) -> host.actor().tell(new Offered(m, spec, failure)));
        return this;
    }

    private Behavior<Command> onOffered(Offered m) {
        Attempt attempt = m.order().attempt();
        if (m.failure() != null) {
            ErrorCode code = Causes.of(m.failure()) instanceof ClusterException e ? e.code() : ErrorCode.INTERNAL;
            m.order().replyTo().tell(new Response(code, Causes.text(m.failure())));
            return this;
        }
        if (runs.containsKey(attempt.vm())) {
            m.order().replyTo().tell(alreadyMigrating(attempt.vm()));
            return this;
        }
        MigrationOptions terms = m.order().terms();
        if (terms.postCopy() && OfferFields.in(m.spec()).diskChunks() == null) {
            m.order()
                    .replyTo()
                    .tell(
                            new Response(
                                    ErrorCode.REFUSED,
                                    "cannot migrate VM " + attempt.vm()
                                            + " by post-copy: its worker did not list the chunks of its disks. Try again, or omit --post-copy"));
            return this;
        }
        progress.open(attempt.id(), latestOf(attempt.vm(), attempt.epoch()));
        m.order().replyTo().tell(new Response(null, ""));
        MigrationLimits own = terms.over(limits);
        if (SuspendedOffer.in(m.spec()).isPaused()) {
            own = own.withoutDowntimeLimit(); // Throttling would resume the guest.
        }
        MigrationCore core = MigrationSourceCore.start(attempt, OfferFields.withTerms(m.spec(), terms), own);
        MigrationRun run = new MigrationRun(host, core, attempt.vm(), attempt.id(), true);
        begin(run);
        run.supervise(attempt, m.spec(), terms);
        return this;
    }

    private Behavior<Command> onCancel(Cancel m) {
        MigrationRun run = runs.get(m.vm());
        if (run == null || !run.isSource()) {
            String why = run == null
                    ? notMigrating(m.vm())
                    : "too late to cancel the migration: VM " + m.vm()
                            + " has already moved. After --post-copy, it needs its previous host for as long as 'stardust ps' shows an operation";
            m.replyTo().tell(new Response(ErrorCode.CONFLICT, why, run == null));
            return this;
        }
        m.replyTo().tell(new Response(null, ""));
        return feed(run, MigrationRun.CANCEL);
    }

    /** Returns the refusal of a {@link Cancel} for a VM without a migration. */
    public static String notMigrating(String vm) {
        return "VM " + vm + " is not being migrated";
    }

    private static Response alreadyMigrating(String vm) {
        return new Response(
                ErrorCode.CONFLICT, "VM " + vm + " is already being migrated: wait for that migration to finish");
    }

    private Behavior<Command> onGetProgress(GetProgress m) {
        RoundProgress prepared = worker.prepared(m.attempt());
        m.replyTo().tell(prepared == null ? progress.read(m.attempt()) : MigrationProgress.ofTarget(prepared));
        return this;
    }

    private Behavior<Command> onPostCopyReport(PostCopyReport m) {
        progress.postCopy(m.attempt().id(), m.progress());
        MigrationRun run = runs.get(m.attempt().vm());
        worker.servePages(m.attempt(), m.progress().session(), run == null ? 0 : run.mibPerSecond())
                .whenComplete((has, failure) -> m.replyTo()
                        .tell(new Response(
                                failure != null ? ErrorCode.CONFLICT : has ? null : ErrorCode.NOT_FOUND, "")));
        return this;
    }

    private Behavior<Command> onPollProgress(PollProgress m) {
        m.run().pollProgress(m.attempt());
        return this;
    }

    private Behavior<Command> onProgressPolled(ProgressPolled m) {
        progress.roundProgress(m.attempt().id(), m.round());
        Optional.ofNullable(runs.get(m.attempt().vm())).ifPresent(MigrationRun::reportToVm);
        return this;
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
        MigrationRun run = runs.get(attempt.vm());
        switch (MigrationRouting.route(host.id(), message, run != null)) {
            case TO_CORE -> feed(run, new Event.Peer(message));
            case NEW_TARGET -> beginAsTarget(MigrationTargetCore.answering(message, limits), attempt);
            case RECOVER_TARGET -> beginAsTarget(MigrationTargetCore.recover(attempt, limits), attempt);
            case DROP ->
                getContext().getLog().debug("dropped a '{}' message that belongs to no running migration", wire.kind());
        }
        return this;
    }

    private Behavior<Command> onGuestPaused(GuestPaused m) {
        MigrationRun run = runs.get(m.vm());
        return run == null ? this : feed(run, new Event.GuestPaused());
    }

    private Behavior<Command> onMachineLost(MachineLost m) {
        MigrationRun run = runs.get(m.vm());
        return run == null ? this : feed(run, new Event.WorkerLost(m.reason()));
    }

    private Behavior<Command> onRecoveryScan() {
        runs.values().forEach(MigrationRun::checkTargetAlive);
        recovery.scan(runs.keySet());
        return this;
    }

    private Behavior<Command> onFound(Found m) {
        recovery.recover(m.vm(), m.report(), runs.containsKey(m.vm())).ifPresent(this::begin);
        return this;
    }

    private void beginAsTarget(MigrationCore core, Attempt attempt) {
        begin(new MigrationRun(host, core, attempt.vm(), attempt.id(), false));
    }

    private void begin(MigrationRun run) {
        runs.put(run.vm(), run);
        run.start();
        forgetIfFinished(run);
    }

    private Behavior<Command> feed(MigrationRun run, Event event) {
        run.feed(event);
        forgetIfFinished(run);
        return this;
    }

    private void forgetIfFinished(MigrationRun run) {
        if (run.isFinished()) {
            runs.remove(run.vm(), run);
        }
    }
}
