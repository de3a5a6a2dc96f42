package dev.stardust.ops.node;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.Authority;
import dev.stardust.cluster.security.Credentials;
import dev.stardust.ops.api.ApiAuth;
import dev.stardust.ops.api.JobTracker;
import dev.stardust.ops.api.MetricsToken;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.api.access.AuditLog;
import dev.stardust.ops.api.access.TokenService;
import dev.stardust.ops.cluster.backup.ScheduledBackups;
import dev.stardust.ops.node.member.NodeRuntime;
import dev.stardust.ops.node.metrics.GaugeWiring;
import dev.stardust.ops.node.metrics.NodeMetrics;
import dev.stardust.ops.node.routes.MemberRoutes;
import dev.stardust.ops.node.routes.ServiceWiring;
import dev.stardust.ops.resource.Checks;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Nodes.Made;
import dev.stardust.ops.resource.Nodes.Self;
import dev.stardust.ops.resource.Tokens;
import dev.stardust.ops.setup.HostChecks;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.ops.workload.expiry.ExpiryMonitor;
import dev.stardust.vm.host.service.Hypervisors;
import dev.stardust.vm.machine.selftest.SelfTestResult;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.worker.client.WorkerLauncher;
import java.io.IOException;
import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;

/**
 * The life cycle of a node and the API operations that change it. A node is on standby until it creates or joins a
 * cluster, and is then a member until it leaves.
 */
final class NodeService implements AutoCloseable {
    private static final long RESUMES_WITHIN_S = 15;

    private final Settings settings;
    private final NodeKeys keys;
    private final ClusterSession session;
    private final ClusterRecovery recoveries;
    private final AuthorityInstaller installer;
    private final KeySync keySync;
    private final JoinTokens joinTokens;
    private final ApiAuth auth;
    private final EncryptionSwitch encryption;
    private final ScheduledBackups backups;
    private final ExpiryMonitor expiry;
    private final Routes routes = new Routes();
    private final JobTracker jobs = routes.jobs();
    private volatile boolean starting;

    /** While set, the member may be restarted once more, so the node does not report itself as one yet. */
    private volatile boolean resuming;

    private final CompletableFuture<Void> resumed = new CompletableFuture<>();

    NodeService(Settings settings, Identity identity, String token, WorkerLauncher launcher) throws IOException {
        this.settings = settings;
        keys = new NodeKeys(settings, token);
        session = new ClusterSession(settings, keys, identity, launcher);
        recoveries = new ClusterRecovery(settings, session, keys);
        installer = new AuthorityInstaller(settings, session, keys);
        TlsSwitch tlsSwitch = new TlsSwitch(session, keys, installer, recoveries);
        encryption = new EncryptionSwitch(settings, session, keys, installer);
        encryption.addTo(routes);
        AuditLog audit = new AuditLog(settings.data().resolve("audit"), Clock.systemUTC(), () -> session.currentMember()
                .map(member -> Integer.parseInt(
                        ClusterSetting.AUDIT_DAYS.in(member.stateCache().now())))
                .orElse(0));
        auth = new NodeAuth(settings, keys, session, audit);
        keySync = new KeySync(session::identity, keys, () -> session.currentMember()
                .map(member -> new KeySync.Cluster(
                        member.identity().hostId(), member.kvStore(), member.stateCache(), member.liveness())));
        joinTokens = new JoinTokens(session, keys, keySync);
        addAccessRoutes(audit);
        Named self = new Named(settings.name());
        routes.on(Nodes.SELF, call -> CompletableFuture.completedFuture(self()))
                .on(Checks.HOST, call -> jobs.run(() -> HostChecks.inNode(settings, probed())))
                .on(Nodes.INIT, call -> init(call.is("secure")))
                .on(Nodes.JOIN, call -> join(call.body()))
                .on(
                        Clusters.METRICS_TOKEN,
                        call -> CompletableFuture.completedStage(new Clusters.Token(MetricsToken.of(keys.token()))))
                .on(Clusters.SECURE, call -> jobs.run(() -> tlsSwitch.run(call.job()::partial)))
                .on(Clusters.OFFER, call -> CompletableFuture.completedStage(installer.offer()))
                .on(
                        Clusters.STEP,
                        call -> jobs.run(() -> {
                            requireCluster();
                            installer.step(call.body());
                            return self;
                        }))
                .on(
                        Clusters.SETTLE,
                        call -> jobs.run(() -> {
                            installer.suspendFencing(Duration.ZERO);
                            return self;
                        }))
                .on(
                        Clusters.ADOPT,
                        call -> jobs.run(() -> {
                            requireCluster();
                            installer.adopt(call.body().authority());
                            return self;
                        }))
                .on(
                        Clusters.STANDING,
                        call -> CompletableFuture.completedStage(recoveries.status(
                                call.all("host").stream().findFirst().orElse(""))))
                .on(
                        Clusters.RECONNECT,
                        call -> jobs.run(() -> {
                            requireCluster();
                            return new AddressExchange(session, keys)
                                    .reconnect(call.body().member());
                        }))
                .on(Clusters.BACKUP, call -> jobs.run(recoveries::backup))
                .on(Clusters.RECOVER, call -> jobs.run(() -> recoveries.recover(call.body(), true)))
                .on(
                        Clusters.REJOIN,
                        call -> jobs.run(() -> {
                            requireCluster();
                            recoveries.expect(call.body().member());
                            return self;
                        }));
        MemberRoutes.addTo(routes, settings, this::member);
        MemberRoutes.witness(routes, session::currentMember);
        backups = new ScheduledBackups(() -> session.currentMember().map(ServiceWiring::backupRunner));
        expiry = new ExpiryMonitor(() -> session.currentMember().map(member -> ServiceWiring.expiry(settings, member)));
    }

    private void addAccessRoutes(AuditLog audit) {
        TokenService tokens =
                new TokenService(() -> member().stateCache(), () -> member().tlsStage(), () -> keys.authority()
                        .fingerprint());
        KeyChanges changes =
                new KeyChanges(session, keys, keySync, () -> session.member().tlsStage());
        routes.on(Clusters.TOKEN, call -> jobs.run(() -> joinTokens.create(call.body())))
                .on(Clusters.ENROL, call -> jobs.run(() -> joinTokens.enrol(call.body())))
                .on(Clusters.REQUIRE_HOST_KEYS, call -> jobs.run(changes::requireHostKeys))
                .on(Clusters.ROTATE, call -> jobs.run(() -> changes.rotate(call.body())))
                .on(Tokens.LIST, call -> tokens.list())
                .on(Tokens.CREATE, call -> tokens.create(call.body(), call.caller()))
                .on(Tokens.REVOKE, call -> tokens.revoke(call.word("token")))
                .on(Tokens.SELF, call -> CompletableFuture.completedStage(tokens.describe(call.caller())))
                .on(Tokens.AUDIT, call -> jobs.run(() -> new AuditQuery(session, keys, audit).read(call)));
    }

    /** Returns the routing table with all API operations. */
    Routes routes() {
        return routes;
    }

    NodeMetrics createMetrics() {
        return new NodeMetrics(
                settings.name(),
                settings.data(),
                session::identity,
                new GaugeWiring(() -> resuming ? Optional.empty() : session.currentMember()));
    }

    ApiAuth auth() {
        return auth;
    }

    /** Rejoins the node's cluster, if it belongs to one. Without a quorum, the node keeps waiting in the background. */
    void startIfMember() throws IOException, InterruptedException {
        if (!session.identity().cluster().isEmpty() && !recoveries.restorePending()) {
            RemovalWatch removal = new RemovalWatch(session, keys);
            resuming = true;
            try {
                session.resume();
                recoveries.adoptNewAddress();
            } finally {
                resuming = false;
                resumed.complete(null);
                removal.close();
            }
        }
        recoveries.watch();
    }

    /** Blocks until the node has left its cluster. Throws if it was removed or can no longer take part. */
    void awaitLeft() {
        try {
            session.left().join();
        } catch (CompletionException e) {
            throw e.getCause() instanceof ClusterException known ? known : e;
        }
    }

    private Optional<HostChecks.Probed> probed() {
        return session.currentMember()
                .map(member -> new HostChecks.Probed(
                        member.hypervisors(),
                        member.containerProblem(),
                        member.selfTest(),
                        member.checks().progress().lostObjects()));
    }

    private Self self() {
        Identity identity = session.identity();
        NodeRuntime now = resuming ? null : session.currentMember().orElse(null);
        String state = now != null ? "member" : starting || !identity.cluster().isEmpty() ? "starting" : "standby";
        return new Self(
                identity.hostId(),
                settings.name(),
                state,
                identity.cluster(),
                settings.bind() + ":" + settings.portBase(),
                ProcessHandle.current().pid(),
                now == null ? null : describe(now.hypervisors(), now.selfTest()));
    }

    /** Describes the hypervisors of this host, and why any are unusable. */
    private static Nodes.Hypervisors describe(Hypervisors found, Optional<SelfTestResult> selfTest) {
        boolean fallsBack = found.qemu().usable()
                && selfTest.filter(test -> test.state() == SelfTestResult.State.FAILED)
                        .isPresent();
        return new Nodes.Hypervisors(
                new Nodes.Kvm(
                        found.kvm().usable(), found.kvm().linux(), found.kvm().why()),
                new Nodes.Qemu(
                        found.qemu().usable(),
                        found.qemu().accelerator().name().toLowerCase(Locale.ROOT),
                        found.qemu().why()),
                found.kvm().linux() && !fallsBack ? "kvm" : found.qemu().usable() ? "qemu" : "none",
                selfTest.map(test -> new Nodes.SelfTest(test.state().name().toLowerCase(Locale.ROOT), test.detail()))
                        .orElse(null));
    }

    private CompletionStage<Made> init(boolean secure) {
        return enterCluster(() -> {
            String uuid = UUID.randomUUID().toString();
            if (secure || !settings.insecure()) {
                keys.adopt(Authority.make(uuid, Instant.now()));
            }
            session.createCluster(session.identityIn(uuid, 0), List.of());
            return uuid;
        });
    }

    private CompletionStage<Made> join(Nodes.Join request) {
        return enterCluster(() -> {
            if (request.token() != null) {
                joinTokens.fetch(request.member(), request.token());
            } else if (keys.credentials() == null) {
                joinTokens.fetchWithApiToken(request.member(), settings.insecure());
            }
            keys.requireSafe();
            if (new Peers(session, keys).respondsAsOld(request.member())) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot join: the node at " + request.member()
                                + " runs Stardust 0.3 or older. Upgrade its cluster first");
            }
            return enter(JoinClient.at(keys.client(request.member())));
        });
    }

    /** Joins the cluster of a member in this process. */
    CompletionStage<Made> join(NodeService member) {
        return enterCluster(() -> {
            JoinClient sponsor = JoinClient.of(member);
            if (member.keys.credentials() != null) {
                joinTokens.fetchFrom(sponsor);
            }
            return enter(sponsor);
        });
    }

    private String enter(JoinClient sponsor) throws IOException, InterruptedException {
        Nodes.Cluster cluster = sponsor.cluster();
        if (cluster.switching() != null && keys.credentials() == null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot join: the cluster is only half switched to TLS. Finish 'stardust cluster secure' on"
                            + " a member, then join with --token and a token from 'stardust cluster token'");
        }
        if (Boolean.TRUE.equals(cluster.tls()) && keys.credentials() == null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot join without --token: the cluster uses TLS. Run 'stardust cluster token' on a"
                            + " member to get a join token");
        }
        encryption.prepareJoin(cluster.uuid(), sponsor);
        session.join(session.identityIn(cluster.uuid(), sponsor.generation()), sponsor);
        return cluster.uuid();
    }

    /** @param work returns the cluster's UUID */
    private CompletionStage<Made> enterCluster(JobTracker.Work<String> work) {
        return jobs.run(() -> {
            synchronized (this) {
                requireStandby();
                session.forgetKeys();
                starting = true;
                String token = keys.token();
                Credentials credentials = keys.credentials();
                try {
                    return new Made(work.run(), settings.bind() + ":" + settings.portBase());
                } catch (IOException | RuntimeException e) {
                    if (session.identity().cluster().isEmpty()) {
                        keys.revert(token, credentials);
                    }
                    throw e;
                } finally {
                    starting = false;
                }
            }
        });
    }

    private void requireStandby() {
        if (!session.identity().cluster().isEmpty()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "node " + settings.name() + " already belongs to cluster "
                            + session.identity().cluster()
                            + ", so it cannot create or join another. To address a different node, use --node");
        }
    }

    private void requireCluster() {
        if (session.identity().cluster().isEmpty()) {
            session.member(); // Throws the error for a node that is in no cluster.
        }
    }

    /** Returns the generation of the cluster state. Fails like {@link #member}. */
    long generation() {
        return member().identity().generation();
    }

    NodeRuntime member() {
        session.member(); // A request may arrive before the node starts to resume.
        if (resuming) {
            resumed.copy()
                    .completeOnTimeout(null, RESUMES_WITHIN_S, TimeUnit.SECONDS)
                    .join();
        }
        if (resuming) {
            throw new ClusterException(
                    ErrorCode.REFUSED, "this node is still rejoining its cluster: try again in a few seconds");
        }
        return session.member();
    }

    @Override
    public void close() {
        backups.close();
        expiry.close();
        keySync.close();
        recoveries.close();
        session.close();
    }
}
