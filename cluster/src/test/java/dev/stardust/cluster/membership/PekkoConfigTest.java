package dev.stardust.cluster.membership;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import dev.stardust.cluster.protocol.WireTypes;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.BootstrapSetup;
import org.apache.pekko.actor.ExtendedActorSystem;
import org.apache.pekko.actor.setup.ActorSystemSetup;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorRefResolver;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

final class PekkoConfigTest {
    /** How often Artery sends a new compression table. The default is one minute. */
    private static final int TABLE_INTERVAL_MS = 100;

    private final List<ActorSystem> systems = new ArrayList<>();

    @AfterEach
    void stop() {
        systems.forEach(ActorSystem::terminate);
        systems.forEach(
                system -> system.getWhenTerminated().toCompletableFuture().join());
    }

    private ExtendedActorSystem start() {
        Config config = ConfigFactory.parseMap(Map.of(
                        "pekko.actor.provider",
                        "remote",
                        "pekko.remote.artery.canonical.port",
                        0,
                        "pekko.remote.artery.advanced.compression.actor-refs.advertisement-interval",
                        TABLE_INTERVAL_MS + "ms"))
                .withFallback(PekkoConfig.of(TalkingNode.address(7701), List.of()));
        ActorSystem system = ActorSystem.create(
                HostAddress.SYSTEM, ActorSystemSetup.create(BootstrapSetup.create(config), new WireTypes()));
        systems.add(system);
        return (ExtendedActorSystem) system;
    }

    @Test
    void connectionsStayOpenWhileTheProcessShutsDown() {
        assertFalse(start().settings().JvmShutdownHooks());
    }

    @Test
    void actorThatWasAddressedBeforeItStartedIsReachable() throws InterruptedException {
        ExtendedActorSystem receiver = start();
        ActorRefResolver sender = ActorRefResolver.get(Adapter.toTyped(start()));
        String actors = receiver.provider().getDefaultAddress() + "/user/";
        ActorRef<String> early = sender.resolveActorRef(actors + "early");
        ActorRef<String> late = sender.resolveActorRef(actors + "late");
        BlockingQueue<String> atEarly = spawn(receiver, "early");
        for (int i = 0; i < 10; i++) {
            late.tell("hello");
            early.tell("hello");
            assertEquals("hello", atEarly.poll(30, TimeUnit.SECONDS));
            Thread.sleep(TABLE_INTERVAL_MS);
        }

        BlockingQueue<String> atLate = spawn(receiver, "late");
        late.tell("hello again");

        assertEquals("hello again", atLate.poll(30, TimeUnit.SECONDS));
    }

    private static BlockingQueue<String> spawn(ActorSystem system, String name) {
        BlockingQueue<String> received = new LinkedBlockingQueue<>();
        Adapter.spawn(
                system,
                Behaviors.<String>receiveMessage(message -> {
                    received.add(message);
                    return Behaviors.same();
                }),
                name);
        return received;
    }
}
