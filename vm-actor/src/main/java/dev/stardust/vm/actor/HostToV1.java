package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.actor.HostActor.Act;
import dev.stardust.vm.actor.HostActor.Command;
import dev.stardust.vm.actor.HostActor.Describe;
import dev.stardust.vm.actor.HostActor.HostReport;
import dev.stardust.vm.actor.HostActor.RunAs;
import dev.stardust.vm.actor.HostActor.Verb;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.AskPattern;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/**
 * Adapts the {@link HostActor} of a node that speaks {@link dev.stardust.cluster.protocol.WireVersion} 1 to the current
 * protocol. It emulates {@link RunAs} and {@link Verb#END}, which version 1 lacks, and forwards all other messages.
 */
public final class HostToV1 {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private HostToV1() {}

    /** Creates an adapter for that host. */
    public static Behavior<Command> create(ActorRef<Command> host) {
        return Behaviors.receive((context, message) -> {
            if (message instanceof RunAs m) {
                run(context.getSystem(), host, m);
            } else if (message instanceof Act m && m.verb() == Verb.END) {
                stopGracefully(context.getSystem(), host, m);
            } else {
                host.tell(message);
            }
            return Behaviors.same();
        });
    }

    /** The scheduler never changes the spec of a VM on such a host, so the VM at most needs to be started. */
    private static void run(ActorSystem<?> system, ActorRef<Command> host, RunAs m) {
        AskPattern.<Command, HostReport>ask(
                        host, replyTo -> new Describe(m.vm(), "", replyTo), TIMEOUT, system.scheduler())
                .whenComplete((report, failure) -> {
                    if (failure != null) {
                        m.replyTo().tell(VmReply.failed(m.vm(), ErrorCode.TIMEOUT, "the VM's host did not respond"));
                        return;
                    }
                    Optional<VmView> vm = report.vms().stream()
                            .filter(view -> view.name().equals(m.vm()))
                            .findFirst();
                    if (vm.filter(HostToV1::runs).isPresent()) {
                        m.replyTo().tell(VmReply.done(m.vm()));
                    } else {
                        host.tell(new Act(m.vm(), Verb.START, m.replyTo()));
                    }
                });
    }

    private static boolean runs(VmView vm) {
        return vm.in(VmState.RUNNING, VmState.STARTING, VmState.OUTGOING);
    }

    /** Asks the guest agent to shut down. A guest without an agent is stopped immediately. */
    private static void stopGracefully(ActorSystem<?> system, ActorRef<Command> host, Act m) {
        CompletionStage<VmReply> asked = AskPattern.ask(
                host,
                (ActorRef<VmReply> replyTo) -> new Act(m.vm(), Verb.SHUT_DOWN, replyTo),
                TIMEOUT,
                system.scheduler());
        asked.whenComplete((reply, failure) -> {
            if (failure == null && reply.ok()) {
                m.replyTo().tell(reply);
            } else {
                host.tell(new Act(m.vm(), Verb.STOP, m.replyTo()));
            }
        });
    }
}
