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
final class SchedulerFromV1 extends AbstractBehavior<SchedulerFromV1.Command> {
    private static final Duration DECIDED_WITHIN = Duration.ofSeconds(60);
    private static final Duration TOLD_WITHIN = Duration.ofSeconds(5);
    private static final Duration LOOKS_EVERY = Duration.ofMillis(100);

    sealed interface Command {}

    private record Told(Decided decided, Throwable failure) implements Command {}

    private record Look() implements Command {}

    private record Is(Progress progress, Throwable failure) implements Command {}

    private final SchedulerV1.Deploy deploy;
    private final ActorRef<Scheduler.Command> scheduler;
    private String id = "";

    private SchedulerFromV1(
            ActorContext<Command> context, SchedulerV1.Deploy deploy, ActorRef<Scheduler.Command> scheduler) {
        super(context);
        this.deploy = deploy;
        this.scheduler = scheduler;
    }

    static Behavior<Command> create(SchedulerV1.Deploy deploy, Picture picture, ActorRef<Scheduler.Command> scheduler) {
        return Behaviors.setup(context -> new SchedulerFromV1(context, deploy, scheduler).begin(picture));
    }

    @Override
    public Receive<Command> createReceive() {
        return newReceiveBuilder()
                .onMessage(Told.class, this::onTold)
                .onMessage(Look.class, m -> look())
                .onMessage(Is.class, this::onIs)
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
                        Told::new);
        return this;
    }

    private Behavior<Command> onTold(Told m) {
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
        return look();
    }

    private Behavior<Command> look() {
        getContext().ask(Progress.class, scheduler, TOLD_WITHIN, replyTo -> new Scheduler.Follow(id, replyTo), Is::new);
        return this;
    }

    private Behavior<Command> onIs(Is m) {
        if (m.failure() == null && m.progress().ended()) {
            return answer(m.progress().code(), m.progress().message());
        }
        getContext().scheduleOnce(LOOKS_EVERY, getContext().getSelf(), new Look());
        return this;
    }

    private Behavior<Command> answer(ErrorCode code, String message) {
        deploy.replyTo().tell(new SchedulerV1.Deployed(code, message, false));
        return Behaviors.stopped();
    }
}
