package dev.stardust.ops.node;

import java.util.Optional;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.RaftRegistry;
import dev.stardust.cluster.registry.RaftSettings;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.cli.ApiClient;
import dev.stardust.ops.member.Identity;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.member.Settings;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Nodes.Made;
import dev.stardust.ops.resource.Nodes.Newcomer;
import dev.stardust.ops.resource.Nodes.Self;
import dev.stardust.ops.routes.MemberRoutes;
import dev.stardust.vm.actor.Hypervisors;
import dev.stardust.vm.worker.WorkerLauncher;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Locale;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A node: standby until it makes or joins a cluster, then a member until it leaves.
 */
final class NodeService implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(NodeService.class);
    private static final long ADDED_TIMEOUT_MS = 30_000;

    private static final long STARTS_WITHIN_S = 15;

    private final Settings settings;
    private final WorkerLauncher launcher;
    private volatile Identity identity;
    private final Routes routes = new Routes();
    private final CompletableFuture<Member> joined = new CompletableFuture<>();
    private volatile Member member;
    private volatile boolean starting;
    private boolean closed;

    NodeService(Settings settings, Identity identity, String token, WorkerLauncher launcher) {
        this.settings = settings;
        this.identity = identity;
        this.launcher = launcher;
        routes.on(Nodes.SELF, call -> CompletableFuture.completedFuture(self()))
                .on(Nodes.INIT, call -> init())
                .on(
                        Nodes.JOIN,
                        call -> join(Sponsor.at(new ApiClient(call.body().member(), token))));
        MemberRoutes.addTo(routes, settings, this::member);
 MemberRoutes.witness(routes, () -> Optional.ofNullable(member));
    }

    /** All that it can be asked for. */
    Routes routes() {
        return routes;
    }

    /** Takes its place in the cluster again, if it has one. */
    void startIfMember() throws IOException, InterruptedException {
        if (!identity.cluster().isEmpty()) {
            RaftSettings raft = RaftSettings.joining(
                            identity.peerId(), address().raft(), UUID.fromString(identity.cluster()), raftFolder())
                    .existing();
            become(RaftRegistry.start(raft));
        }
    }

    private synchronized void become(RaftRegistry registry) throws IOException, InterruptedException {
        starting = true;
        try {
            member = Member.start(settings, identity, registry, launcher, WorkerMain.class);
            joined.complete(member);
            LOG.info("node {} is a member of cluster {}", identity.hostId(), identity.cluster());
        } finally {
            starting = false;
        }
    }

    /** Returns once it has left its cluster. */
    void awaitLeft() {
        joined.join().left().join();
    }

    private HostAddress address() {
        return HostAddress.ofPortBase(settings.bind(), settings.portBase());
    }

    private Path raftFolder() {
        return settings.data().resolve("raft");
    }

    private Self self() {
        Member now = member;
        String state = now != null ? "member" : starting || !identity.cluster().isEmpty() ? "starting" : "standby";
        return new Self(
                identity.hostId(),
                settings.name(),
                state,
                identity.cluster(),
                settings.bind() + ":" + settings.portBase(),
                ProcessHandle.current().pid(),
                now == null ? null : describe(now.hypervisors()));
    }

    /** What runs guests on this host, and why not more. */
    private static Nodes.Hypervisors describe(Hypervisors found) {
        return new Nodes.Hypervisors(
                new Nodes.Kvm(
                        found.kvm().usable(), found.kvm().linux(), found.kvm().why()),
                new Nodes.Qemu(
                        found.qemu().usable(),
                        found.qemu().accelerator().name().toLowerCase(Locale.ROOT),
                        found.qemu().why()),
                found.kvm().linux() ? "kvm" : found.qemu().usable() ? "qemu" : "none");
    }

    private CompletionStage<Made> init() {
        return later(() -> {
            synchronized (this) {
                requireStandby();
                String uuid = UUID.randomUUID().toString();
                Identity now = identity.inCluster(uuid, identity.hostId());
                RaftRegistry registry = RaftRegistry.start(
                        RaftSettings.first(now.peerId(), address().raft(), UUID.fromString(uuid), raftFolder()));
                now.save(settings.data());
                identity = now;
                become(registry);
                return answer(uuid);
            }
        });
    }

    /** Joins the cluster of a member. */
    CompletionStage<Made> join(Sponsor sponsor) {
        return later(() -> {
            synchronized (this) {
                requireStandby();
                Newcomer self = new Newcomer(
                        identity.hostId(), settings.name(), address().raft());
                String uuid = sponsor.cluster().uuid();
                Identity now = identity.inCluster(uuid, identity.hostId());
                RaftRegistry registry = RaftRegistry.start(
                        RaftSettings.joining(now.peerId(), address().raft(), UUID.fromString(uuid), raftFolder()));
                try {
                    sponsor.admit(self);
                    registry.awaitAdded(ADDED_TIMEOUT_MS);
                } catch (RuntimeException | InterruptedException e) {
                    registry.close();
                    throw e;
                }
                now.save(settings.data());
                identity = now;
                become(registry);
                return answer(uuid);
            }
        });
    }

    private Made answer(String uuid) {
        return new Made(uuid, settings.bind() + ":" + settings.portBase());
    }

    private void requireStandby() {
        if (!identity.cluster().isEmpty()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "node " + settings.name() + " belongs to cluster " + identity.cluster()
                            + " already: it cannot make or join another with this data folder; --node names the node that is to");
        }
    }

    /** Work that blocks and may fail. */
    private interface Work {
        Made run() throws IOException, InterruptedException;
    }

    private static CompletionStage<Made> later(Work work) {
        CompletableFuture<Made> done = new CompletableFuture<>();
        Thread thread = new Thread(
                () -> {
                    try {
                        done.complete(work.run());
                    } catch (IOException | RuntimeException | Error e) {
                        // Also of a class that is missing: whoever asked would wait for ever.
                        done.completeExceptionally(e);
                    } catch (InterruptedException e) {
                        Thread.currentThread().interrupt();
                        done.completeExceptionally(e);
                    }
                },
                "cluster-change");
        thread.setDaemon(true);
        thread.start();
        return done;
    }

    /** Waits a little for a node that is starting: it listens before it has its place. */
    Member member() {
        if (member == null && !identity.cluster().isEmpty()) {
            joined.copy()
                    .completeOnTimeout(null, STARTS_WITHIN_S, TimeUnit.SECONDS)
                    .join();
        }
        Member now = member;
        if (now == null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    identity.cluster().isEmpty()
                            ? "this node is in no cluster: stardust cluster init, or stardust cluster join MEMBER"
                            : "this node is still taking its place in the cluster: try again in a moment");
        }
        return now;
    }

    @Override
    public synchronized void close() {
        if (!closed && member != null) {
            closed = true;
            member.close();
        }
    }
}
