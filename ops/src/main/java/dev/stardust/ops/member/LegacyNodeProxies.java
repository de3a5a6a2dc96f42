package dev.stardust.ops.member;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.HostToV1;
import java.util.HashMap;
import java.util.Map;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.SupervisorStrategy;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/**
 * Translates actor messages for nodes that run an older protocol version. It keeps one local proxy actor for each such
 * host.
 */
final class LegacyNodeProxies implements Hosts.Interpreter {
    private final Map<String, ActorRef<?>> interpreters = new HashMap<>();
    private ActorSystem<?> system;

    /** The proxy actors stop with their actor system, so a new system starts with none. */
    @Override
    public synchronized <M> ActorRef<M> to(ActorSystem<?> now, String name, ActorRef<M> there) {
        if (system != now) {
            system = now;
            interpreters.clear();
        }
        return name.equals(HostActor.NAME) ? interpreter(there, HostToV1.create(there.unsafeUpcast())) : there;
    }

    private <M> ActorRef<M> interpreter(ActorRef<M> there, Behavior<?> behavior) {
        return interpreters
                .computeIfAbsent(
                        there.path().toString(),
                        path -> system.systemActorOf(
                                Behaviors.supervise(behavior).onFailure(SupervisorStrategy.restart()),
                                "interpreter-" + interpreters.size(),
                                Props.empty()))
                .unsafeUpcast();
    }
}
