package dev.stardust.cluster.membership;

import com.typesafe.config.Config;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.WireTypes;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.security.Credentials;
import java.util.List;
import java.util.Optional;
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
 * Runs this node's Pekko actor system, and restarts it in the same process if the cluster downs it or another node
 * quarantines it. Everything that must survive such a restart (machines, cluster state, HTTP) lives outside the actor
 * system.
 *
 * @param <T> the message type of the guardian actor
 */
public final class ClusterNode<T> implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ClusterNode.class);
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
     * Starts the first actor system, which joins the cluster in the background.
     *
     * @param seedNodes queried at each start and until the node has joined; see {@link HostDirectory#seedNodes}
     * @param guardian creates the behaviour of {@code /user} at each start
     */
    public static <T> ClusterNode<T> start(
            HostAddress self,
            Supplier<List<Address>> seedNodes,
            WireTypes types,
            HostVerdicts verdicts,
            Supplier<Behavior<T>> guardian) {
        return start(self, seedNodes, types, verdicts, guardian, null);
    }

    /** Starts the actor system with TLS, accepting only nodes of the same CA. Null credentials select plain text. */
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

    /** Returns the current actor system, which may terminate and be replaced at any time. */
    public synchronized ActorSystem<T> system() {
        return system;
    }

    /** Returns the current actor system for Pekko's classic API. */
    public org.apache.pekko.actor.ActorSystem classicSystem() {
        return Adapter.toClassic(system());
    }

    /** Returns how many actor systems have been started, including the first. */
    public synchronized int starts() {
        return starts;
    }

    /**
     * Replaces the actor system, and waits for its successor. A host whose lease has ended must assume that the cluster has
     * downed it, although its actor system learns of that only seconds later.
     */
    public void replaceSystem() {
        int old;
        ActorSystem<T> ending;
        synchronized (this) {
            old = starts;
            ending = system;
        }
        var unused = CoordinatedShutdown.get(ending).run(CoordinatedShutdown.clusterDowningReason(), Optional.empty());
        if (!RetryPolicy.POLL.withinSeconds(STOP_S).await(() -> isReplaced(old))) {
            LOG.warn("no new actor system has started within {} s", STOP_S);
        }
    }

    private synchronized boolean isReplaced(int start) {
        return closed || starts > start;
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
        forceTermination((ExtendedActorSystem) Adapter.toClassic(system));
        followSeeds(system, seeds);
        var unused = system.getWhenTerminated().whenComplete((done, error) -> ended());
    }

    /**
     * Forces termination after a timeout. Artery in Pekko 1.7 waits indefinitely for its streams to close, and a TLS
     * stream may never close. The system would keep its port, and no successor could start.
     */
    private static void forceTermination(ExtendedActorSystem ending) {
        CoordinatedShutdown.get(ending)
                .addTask(CoordinatedShutdown.PhaseBeforeActorSystemTerminate(), "end-for-sure", () -> {
                    Background.shared().after("actor-system", TimeUnit.SECONDS.toMillis(LAST_PHASE_S), () -> {
                        if (!ending.whenTerminated().isCompleted()) {
                            LOG.warn(
                                    "the actor system did not stop within {} s: closing its connections", LAST_PHASE_S);
                            ending.stop(ending.systemGuardian());
                        }
                    });
                    return CompletableFuture.completedFuture(Done.done());
                });
    }

    /**
     * Updates the seed nodes until the system has joined. The oldest host may have restarted in the meantime, and would
     * then be waiting for this one.
     */
    private void followSeeds(ActorSystem<T> joining, List<Address> asked) {
        Background.shared().after("actor-system", RetryPolicy.STEADY.delayMs(), () -> {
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
        LOG.warn("the actor system stopped because it was downed, quarantined or without a lease; starting a new one");
        restart();
    }

    /** Retries until the start succeeds, because the port may still be in use or the guardian may fail. */
    private void restart() {
        Background.shared().after("actor-system", RetryPolicy.STEADY.delayMs(), () -> {
            try {
                startSystem();
            } catch (RuntimeException e) {
                LOG.error("cannot start the actor system; retrying", e);
                restart();
            }
        });
    }

    /** Leaves the cluster and stops. Blocks until the actor system has terminated, for at most 30 seconds. */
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
