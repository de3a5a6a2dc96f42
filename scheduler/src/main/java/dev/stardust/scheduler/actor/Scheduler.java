package dev.stardust.scheduler.actor;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.cluster.registry.RegistryException;
import dev.stardust.scheduler.host.SilentHosts;
import dev.stardust.scheduler.move.MoveExecutor;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.time.Duration;
import java.util.HashSet;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiPredicate;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.actor.typed.javadsl.TimerScheduler;

/**
 * The cluster scheduler, an actor at {@code /user/scheduler}. The instance on the leader plans requests such as deploys
 * and migrations one at a time, so that no two reserve the same memory. It then executes the plans in parallel, and
 * runs the {@link PeriodicDuties} between its messages.
 */
public final class Scheduler extends AbstractBehavior<Scheduler.Command> {
    /** The actor's name. */
    public static final String NAME = "scheduler";

    private static final Duration HOLD_FOLLOWER = Duration.ofMillis(100);

    /** The number of requests whose results are kept. */
    private static final int REMEMBERED = 200;

    /** A message to the scheduler. */
    public interface Command {}

    /**
     * The scheduler's response to a request.
     *
     * @param code the error code; null if the request is in progress or done
     * @param message the reason for the error, for the user
     * @param elsewhere true if this node is not the leader, so the request must be sent to the leader
     * @param id the id to use in {@link Follow}
     * @param changes the change to each VM
     * @param packed the changes of a large deploy, compressed to fit in a message; else null. {@link Leader} unpacks them
     */
    public record Decided(
            ErrorCode code,
            String message,
            boolean elsewhere,
            String id,
            List<VmChange> changes,
            @JsonInclude(JsonInclude.Include.NON_NULL) byte[] packed)
            implements ClusterMessage {
        /** Creates a response that lists its changes. */
        public Decided(ErrorCode code, String message, boolean elsewhere, String id, List<VmChange> changes) {
            this(code, message, elsewhere, id, changes, null);
        }

        Decided unpacked() {
            return packed == null ? this : new Decided(code, message, elsewhere, id, CompressedVmList.changes(packed));
        }

        private static final Decided ELSEWHERE = new Decided(null, "this node is not the leader", true, "", List.of());
        private static final Decided RECEIVED = new Decided(null, "", false, "", List.of());

        public Decided {
            changes = List.copyOf(changes);
        }

        private static Decided refused(Throwable failure) {
            return new Decided(Scheduler.code(failure), Causes.text(failure), false, "", List.of());
        }
    }

    /** Asks for the progress of a request. */
    public record Follow(String id, ActorRef<Progress> replyTo) implements Command, ClusterMessage {}

    /**
     * The progress of a request.
     *
     * @param known whether this node knows the request; false after a restart
     * @param done the number of VMs that have reached their desired state
     * @param total the number of VMs in the request
     * @param code the error code, or null if nothing failed
     * @param message the error message, for the user
     * @param detail the exact cause of the error, or null
     */
    public record Progress(
            boolean known, boolean ended, int done, int total, ErrorCode code, String message, ErrorDetail detail)
            implements ClusterMessage {
        /** Creates a progress without the exact cause of an error. */
        public Progress(boolean known, boolean ended, int done, int total, ErrorCode code, String message) {
            this(known, ended, done, total, code, message, null);
        }

        static Progress soFar(int done, int total) {
            return soFar(done, total, "");
        }

        /** Returns the progress of a running request. Its message holds the latest progress lines. */
        static Progress soFar(int done, int total, String news) {
            return new Progress(true, false, done, total, null, news);
        }

        private Progress ended(Throwable failure) {
            return failure == null
                    ? new Progress(true, true, done, total, null, message)
                    : new Progress(
                            true,
                            true,
                            done,
                            total,
                            Scheduler.code(failure),
                            Causes.text(failure),
                            Causes.of(failure) instanceof ClusterException e ? e.detail() : null);
        }
    }

    private record Planned(SchedulerRequest request, String id, WishPlan plan, Throwable failure) implements Command {}

    private record ProgressUpdate(String id, Progress progress) implements Command {}

    private record Finished(Planned planned, Throwable failure) implements Command {}

    private record Due(Follow follow) implements Command {}

    private final Catalog catalog;
    private final HostDesk hosts;
    private final SilentHosts silentHosts;
    private final EventLog events;

    private final DeployParts deployParts = new DeployParts();
    private final RequestQueue queue = new RequestQueue();
    private final Map<String, Progress> known = new LinkedHashMap<>();

    /** Progress polls that are held until their request finishes or a short timeout expires. */
    private final Set<Follow> followers = new HashSet<>();

    private Scheduler(
            ActorContext<Command> context,
            TimerScheduler<Command> timers,
            Catalog catalog,
            Hosts hosts,
            EventLog events) {
        super(context);
        this.events = events;
        silentHosts = new SilentHosts(catalog);
        this.catalog = catalog;
        this.hosts = new HostDesk(hosts);
        MoveRequests requests = new MoveRequests(context.getSelf(), context.getSystem());
        MoveExecutor moves = MoveExecutor.onLeader(catalog, this.hosts, events, requests::submit);
        new PeriodicDuties(
                        catalog,
                        this.hosts,
                        events,
                        queue,
                        context.getSelf(),
                        context.getSystem().ignoreRef())
                .all(silentHosts, moves, deployParts)
                .forEach(duty -> timers.startTimerWithFixedDelay(duty, duty.interval()));
    }

    /** Creates a scheduler. */
    public static Behavior<Command> create(Catalog catalog, Hosts hosts) {
        return create(catalog, hosts, EventLog.inMemory());
    }

    /** Creates a scheduler that logs its automatic decisions as events. */
    public static Behavior<Command> create(Catalog catalog, Hosts hosts, EventLog events) {

        return Behaviors.setup(
                context -> Behaviors.withTimers(timers -> new Scheduler(context, timers, catalog, hosts, events)));
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(Deploy.class, deploy -> deploy.part() != null, this::onPart)
                .onMessage(SchedulerRequest.class, this::onRequest)
                .onMessage(Planned.class, this::onPlanned)
                .onMessage(ProgressUpdate.class, this::onProgressUpdate)
                .onMessage(Finished.class, this::onFinished)
                .onMessage(Follow.class, this::onFollow)
                .onMessage(Due.class, this::onDue)
                .onMessage(PeriodicDuties.Duty.class, this::onDuty)
                .build();
    }

    private Behavior<Command> onPart(Deploy part) {
        if (!deployParts.add(part)) {
            part.replyTo().tell(Decided.ELSEWHERE);
            return this;
        }
        deployParts.completedBy(part).ifPresentOrElse(this::onRequest, () -> part.replyTo()
                .tell(Decided.RECEIVED));
        return this;
    }

    private Behavior<Command> onRequest(SchedulerRequest request) {
        queue.add(request);
        return decideNext();
    }

    private Behavior<Command> onDuty(PeriodicDuties.Duty duty) {
        duty.tick().run();
        return decideNext(); // The duty may have queued a request, or ended the wait for the hosts' reports.
    }

    /** Plans one request at a time, so that each plan sees the reservations of the previous one. */
    private Behavior<Command> decideNext() {
        if (!queue.isPlanning() && queue.peek() != null && !awaitsReports(queue.peek())) {
            SchedulerRequest request = queue.startPlanning();
            String id = request.newId();
            getContext().pipeToSelf(decide(request, id), (plan, failure) -> new Planned(request, id, plan, failure));
        }
        return this;
    }

    private boolean awaitsReports(SchedulerRequest request) {
        try {
            return (request.reserves() || request instanceof Failover) && silentHosts.arePending();
        } catch (ClusterException e) {
            return false; // The plan reports the unreadable entry.
        }
    }

    private boolean decides() {
        return catalog.leaderTerm().isPresent();
    }

    private CompletionStage<WishPlan> decide(SchedulerRequest request, String id) {
        BiPredicate<Picture, String> locks = queue.locks();
        AtomicLong plannedIn = new AtomicLong();
        return catalog.change("planning a request", picture -> {
                    OptionalLong term = catalog.leaderTerm();
                    plannedIn.set(term.orElse(0));
                    if (term.isEmpty()) {
                        throw new IllegalStateException("this node is not the leader");
                    }
                    if (request.reserves()) {
                        LargeRollout.requireAllWritten(picture);
                    }
                    WishPlan plan = request.plan(picture, id);
                    picture.all(Kind.RESIZES).keySet().stream()
                            .filter(plan.vms()::contains)
                            .findFirst()
                            .ifPresent(vm -> {
                                throw new ClusterException(
                                        ErrorCode.CONFLICT,
                                        "VM " + vm
                                                + " is busy: its size or devices are being changed. Wait for that to finish, and try again");
                            });
                    plan.vms().stream()
                            .filter(vm -> locks.test(picture, vm))
                            .findFirst()
                            .ifPresent(vm -> {
                                throw new ClusterException(
                                        ErrorCode.CONFLICT,
                                        "VM " + vm
                                                + " is busy: it, or another VM of its deployment, is being deployed, snapshotted or restored. Wait for that to finish,"
                                                + " and try again. A changed file replaces a deploy that is stuck");
                            });
                    return plan.inTerm(term.getAsLong());
                })
                .thenCompose(plan -> plan.commitMore(catalog, plannedIn.get()));
    }

    private Behavior<Command> onPlanned(Planned m) {
        queue.planned();
        if (m.failure() != null) {
            m.request().replyTo().tell(decides() ? Decided.refused(m.failure()) : Decided.ELSEWHERE);
            return decideNext();
        }
        ActorRef<Command> self = getContext().getSelf();
        SchedulerRequest request = m.request() instanceof RebalanceMove automatic ? automatic.move() : m.request();
        if (request instanceof Move move && move.why() != null) {
            events.addForVm(
                    move.attempt().vm(),
                    catalog.now().idOf(move.attempt().vm()),
                    "migrating to " + catalog.now().hostName(move.attempt().target()) + ", " + move.why());
        }
        queue.started(m.id(), m.plan().vms());
        note(m.id(), Progress.soFar(0, m.plan().changes().size()));
        CompletionStage<Void> work = CompletableFuture.completedFuture(m.plan().work())
                .thenCompose(
                        todo -> todo.run(catalog, hosts, progress -> self.tell(new ProgressUpdate(m.id(), progress))));
        getContext().pipeToSelf(work, (done, failure) -> new Finished(m, failure));
        if (m.request().isLong()) {
            m.request().replyTo().tell(decided(m));
        }
        return decideNext();
    }

    private static Decided decided(Planned m) {
        return m.plan().more().isEmpty()
                ? new Decided(null, "", false, m.id(), m.plan().changes())
                : new Decided(
                        null,
                        "",
                        false,
                        m.id(),
                        List.of(),
                        CompressedVmList.of(m.plan().changes()));
    }

    private Behavior<Command> onProgressUpdate(ProgressUpdate told) {
        note(told.id(), told.progress());
        return this;
    }

    private Behavior<Command> onFinished(Finished over) {
        Planned planned = over.planned();
        queue.finished(planned.id());
        if (planned.request().isLong()) {
            if (RolloutExecutor.isHandedOver(over.failure())) {
                known.remove(planned.id()); // Its clients then ask the next leader.
            } else {
                note(planned.id(), known.get(planned.id()).ended(over.failure()));
            }
            followers.stream()
                    .filter(one -> one.id().equals(planned.id()))
                    .map(Due::new)
                    .toList()
                    .forEach(this::onDue);
        } else {
            known.remove(planned.id());
            planned.request()
                    .replyTo()
                    .tell(over.failure() == null ? decided(planned) : Decided.refused(over.failure()));
        }
        return this;
    }

    private static ErrorCode code(Throwable failure) {
        Throwable cause = Causes.of(failure);
        if (cause instanceof ClusterException e) {
            return e.code();
        }
        return cause instanceof RegistryException
                ? ErrorCode.TIMEOUT
                : cause instanceof IllegalArgumentException ? ErrorCode.REFUSED : ErrorCode.INTERNAL;
    }

    private void note(String id, Progress progress) {
        known.put(id, progress);
        Iterator<Progress> oldest = known.values().iterator();
        while (known.size() > REMEMBERED && oldest.hasNext()) {
            if (oldest.next().ended()) {
                oldest.remove();
            }
        }
    }

    private Behavior<Command> onFollow(Follow m) {
        Progress now = known.get(m.id());
        if (now == null || now.ended()) {
            answer(m);
        } else {
            followers.add(m);
            getContext().scheduleOnce(HOLD_FOLLOWER, getContext().getSelf(), new Due(m));
        }
        return this;
    }

    private Behavior<Command> onDue(Due due) {
        if (followers.remove(due.follow())) {
            answer(due.follow());
        }
        return this;
    }

    private void answer(Follow m) {
        m.replyTo().tell(known.getOrDefault(m.id(), new Progress(false, false, 0, 0, null, "")));
    }
}
