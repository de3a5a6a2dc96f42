package dev.stardust.cluster.membership;

import com.typesafe.config.Config;
import dev.stardust.cluster.protocol.WireTypes;
import dev.stardust.cluster.security.Credentials;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.apache.pekko.Done;
import org.apache.pekko.actor.Address;
import org.apache.pekko.actor.BootstrapSetup;
import org.apache.pekko.actor.CoordinatedShutdown;
import org.apache.pekko.actor.ExtendedActorSystem;
import org.apache.pekko.actor.setup.ActorSystemSetup;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.cluster.Cluster;
import org.apache.pekko.remote.artery.tcp.SSLEngineProviderSetup;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This node's actor system, started again in the same process whenever it ends by itself: because the cluster downed it,
 * or others had quarantined it. What must outlive that (machines, registry, HTTP) lies outside of it.
 *
 * @param <T> messages of the guardian
 */
public final class ClusterNode<T> implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ClusterNode.class);
    private static final long RETRY_MS = 1_000;
    private static final long STOP_S = 30;

    /** Artery waits a second for its last messages to arrive. */
    private static final long LAST_PHASE_S = 4;

    private final HostAddress self;
    private final Supplier<List<Address>> seedNodes;
    private final WireTypes types;
    private final HostVerdicts verdicts;
    private final Supplier<Behavior<T>> guardian;
    private Credentials credentials;
    private ActorSystem<T> system;
    private int starts;
    private boolean closed;

    private ClusterNode(
            HostAddress self,
            Supplier<List<Address>> seedNodes,
            WireTypes types,
            HostVerdicts verdicts,
            Supplier<Behavior<T>> guardian) {
        this.self = self;
        this.seedNodes = seedNodes;
        this.types = types;
        this.verdicts = verdicts;
        this.guardian = guardian;
    }

    /**
     * Starts the first actor system; joining the cluster goes on in the background.
     *
     * @param seedNodes asked at each start and until it has joined, see {@link HostDirectory#seedNodes}
     * @param guardian makes the behaviour of {@code /user} at each start
     */
    public static <T> ClusterNode<T> start(
            HostAddress self,
            Supplier<List<Address>> seedNodes,
            WireTypes types,
            HostVerdicts verdicts,
            Supplier<Behavior<T>> guardian) {
        return start(self, seedNodes, types, verdicts, guardian, null);
    }

    /** The same, which speaks TLS and only to nodes of its authority; in plain text for null. */
    public static <T> ClusterNode<T> start(
            HostAddress self,
            Supplier<List<Address>> seedNodes,
            WireTypes types,
            HostVerdicts verdicts,
            Supplier<Behavior<T>> guardian,
            Credentials credentials) {
        ClusterNode<T> node = new ClusterNode<>(self, seedNodes, types, verdicts, guardian);
        node.credentials = credentials;
        node.startSystem();
        return node;
    }

    /** The system that runs now; it may end at any time and be followed by another. */
    public synchronized ActorSystem<T> system() {
        return system;
    }

    /** The same as Pekko's classic API sees it. */
    public org.apache.pekko.actor.ActorSystem classicSystem() {
        return Adapter.toClassic(system());
    }

    /** How often an actor system was started, 1 at first. */
    public synchronized int starts() {
        return starts;
    }

    private synchronized void startSystem() {
        if (closed) {
            return;
        }
        List<Address> seeds = seedNodes.get();
        Config config = PekkoConfig.of(self, seeds);
        ActorSystemSetup setup = ActorSystemSetup.create(
                BootstrapSetup.create(credentials == null ? config : ArteryTls.over(config)),
                types,
                new RegistryDowning.Verdicts(verdicts));
        if (credentials != null) {
            setup = setup.withSetup(SSLEngineProviderSetup.create(unused -> new ArteryTls(credentials)));
        }
        system = ActorSystem.create(guardian.get(), HostAddress.SYSTEM, setup);
        starts++;
        endForSure((ExtendedActorSystem) Adapter.toClassic(system));
        followSeeds(system, seeds);
        var unused = system.getWhenTerminated().whenComplete((done, error) -> ended());
    }

    /**
     * Artery of Pekko 1.7 waits without a limit for its streams to end, and one of TLS may never. The system would keep its port, so that
     * none could follow it in this process.
     */
    private static void endForSure(ExtendedActorSystem ending) {
        CoordinatedShutdown.get(ending)
                .addTask(CoordinatedShutdown.PhaseBeforeActorSystemTerminate(), "end-for-sure", () -> {
                    CompletableFuture.delayedExecutor(LAST_PHASE_S, TimeUnit.SECONDS)
                            .execute(() -> {
                                if (!ending.whenTerminated().isCompleted()) {
                                    LOG.warn(
                                            "the actor system has not ended within {} s: its connections are cut",
                                            LAST_PHASE_S);
                                    ending.stop(ending.systemGuardian());
                                }
                            });
                    return CompletableFuture.completedFuture(Done.done());
                });
    }

    /**
     * The host that was the oldest may have started anew since, and then waits for this one in turn. So until a system has joined it follows
     * who is first.
     */
    private void followSeeds(ActorSystem<T> joining, List<Address> asked) {
        CompletableFuture.delayedExecutor(RETRY_MS, TimeUnit.MILLISECONDS).execute(() -> {
            Cluster cluster = Cluster.get(Adapter.toClassic(joining));
            if (cluster.isTerminated()
                    || cluster.state().getMembers().iterator().hasNext()) {
                return;
            }
            List<Address> now = seedNodes.get();
            if (!now.stream().findFirst().equals(asked.stream().findFirst())) {
                cluster.joinSeedNodes(now);
            }
            followSeeds(joining, now);
        });
    }

    private void ended() {
        synchronized (this) {
            if (closed) {
                return;
            }
        }
        LOG.warn("the actor system ended (downed or quarantined); starting another");
        restart();
    }

    /** The port may be held for a moment, or the guardian fail: tried until it works. */
    private void restart() {
        CompletableFuture.delayedExecutor(RETRY_MS, TimeUnit.MILLISECONDS).execute(() -> {
            try {
                startSystem();
            } catch (RuntimeException e) {
                LOG.error("the actor system does not start; trying again", e);
                restart();
            }
        });
    }

    /** Leaves the cluster and stops; blocks until the system has ended, for at most half a minute. */
    @Override
    public void close() {
        CompletionStage<Done> terminated;
        synchronized (this) {
            closed = true;
            system.terminate();
            terminated = system.getWhenTerminated();
        }
        try {
            terminated
                    .toCompletableFuture()
                    .copy()
                    .orTimeout(STOP_S, TimeUnit.SECONDS)
                    .join();
        } catch (CompletionException e) {
            LOG.warn("the actor system did not stop within {} s", STOP_S, e);
        }
    }
}
