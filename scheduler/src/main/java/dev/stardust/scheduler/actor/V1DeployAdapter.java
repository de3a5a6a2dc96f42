package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.actor.Scheduler.Decided;
import dev.stardust.scheduler.actor.Scheduler.Progress;
import dev.stardust.vm.catalog.Picture;
import java.time.Duration;
import java.util.List;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;

/**
 * Adapts a deploy request from an older node ({@link SchedulerV1}) to the current protocol. It forwards the request to
 * the local scheduler and replies when the deploy has finished.
 */
final class V1DeployAdapter extends AbstractBehavior<V1DeployAdapter.Command> {
    private static final Duration DECIDED_WITHIN = Duration.ofSeconds(60);
    private static final Duration PROGRESS_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(100);

    sealed interface Command {}

    private record DecisionReceived(Decided decided, Throwable failure) implements Command {}

    private record Poll() implements Command {}

    private record ProgressReceived(Progress progress, Throwable failure) implements Command {}

    private final SchedulerV1.Deploy deploy;
    private final ActorRef<Scheduler.Command> scheduler;
    private String id = "";

    private V1DeployAdapter(
            ActorContext<Command> context, SchedulerV1.Deploy deploy, ActorRef<Scheduler.Command> scheduler) {
        super(context);
        this.deploy = deploy;
        this.scheduler = scheduler;
    }

    static Behavior<Command> create(SchedulerV1.Deploy deploy, Picture picture, ActorRef<Scheduler.Command> scheduler) {
        return Behaviors.setup(context -> new V1DeployAdapter(context, deploy, scheduler).begin(picture));
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(DecisionReceived.class, this::onDecision)
                .onMessage(Poll.class, m -> poll())
                .onMessage(ProgressReceived.class, this::onProgress)
                .build();
    }

    /** Refuses existing VMs, because a version 1 client does not expect a deploy to change them. */
    private Behavior<Command> begin(Picture picture) {
        List<String> there = deploy.vms().stream()
                .map(vm -> vm.spec().name())
                .filter(picture.vms()::containsKey)
                .toList();
        if (!there.isEmpty() && !deploy.deployment().isEmpty()) {
            return answer(
                    ErrorCode.CONFLICT,
                    "these VMs already exist: " + String.join(", ", there)
                            + ". Choose other names, or deploy through an upgraded node, which can update existing VMs");
        }
        getContext()
                .ask(
                        Decided.class,
                        scheduler,
                        DECIDED_WITHIN,
                        replyTo -> Deploy.of(deploy.deployment(), deploy.vms(), DeployOptions.CAREFUL, replyTo),
                        DecisionReceived::new);
        return this;
    }

    private Behavior<Command> onDecision(DecisionReceived m) {
        if (m.failure() != null) {
            return answer(ErrorCode.TIMEOUT, Causes.text(m.failure()));
        }
        if (m.decided().elsewhere()) {
            deploy.replyTo().tell(new SchedulerV1.Deployed(null, m.decided().message(), true));
            return Behaviors.stopped();
        }
        if (m.decided().code() != null) {
            return answer(m.decided().code(), m.decided().message());
        }
        id = m.decided().id();
        return poll();
    }

    private Behavior<Command> poll() {
        getContext()
                .ask(
                        Progress.class,
                        scheduler,
                        PROGRESS_TIMEOUT,
                        replyTo -> new Scheduler.Follow(id, replyTo),
                        ProgressReceived::new);
        return this;
    }

    private Behavior<Command> onProgress(ProgressReceived m) {
        if (m.failure() == null && m.progress().ended()) {
            return answer(m.progress().code(), m.progress().message());
        }
        getContext().scheduleOnce(POLL_INTERVAL, getContext().getSelf(), new Poll());
        return this;
    }

    private Behavior<Command> answer(ErrorCode code, String message) {
        deploy.replyTo().tell(new SchedulerV1.Deployed(code, message, false));
        return Behaviors.stopped();
    }
}
