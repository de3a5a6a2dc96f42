package dev.stardust.chaos.bench.dashboard;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.kv.LeaseKeeper;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.kv.RaftSettings;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.ring.RingMembership;
import dev.stardust.cluster.ring.RingSnapshot;
import dev.stardust.cluster.ring.Zones;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.node.member.NodeRuntime;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.CopyEntry;
import dev.stardust.vm.state.HostLabels;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** A cluster of one real node process, which is the leader, and of hosts that this JVM simulates. */
final class LargeCluster {
    static final int ZONES = 3;
    private static final int LIMIT_MS = 300_000;

    /** A simulated host has no scheduler, so its peer leaves elections to the node. */
    private static final long ELECTION_TIMEOUT_MS = 10_000;

    /** The longest lease, so that a busy machine does not kill any host. */
    private static final int LEASE_S = 120;

    /** The interval of a host with the default lease. */
    private static final long RENEWAL_MS = NodeRuntime.LEASE_TTL_MS / 4;

    private final Teardown teardown;
    private final Path directory;
    private final LocalCluster local;
    private final LocalCluster.Member node;
    private final List<HostSimulator> hosts = new ArrayList<>();
    private RaftKvStore listener;

    /** Starts the node. The teardown stops everything that this object starts. */
    LargeCluster(Teardown teardown) throws IOException {
        this.teardown = teardown;
        directory = Files.createTempDirectory("stardust-dashboard-");
        teardown.add(() -> LocalCluster.deleteTree(directory));
        local = teardown.add(new LocalCluster(directory));
        node = local.add(1, LocalCluster.freePortBase(1));
        local.form(LIMIT_MS);
    }

    /** Adds the hosts, and spreads the VMs evenly over them. */
    void populate(int hostCount, int vmCount) throws IOException, InterruptedException {
        for (int number = 1; number <= hostCount; number++) {
            hosts.add(teardown.add(new HostSimulator(number)));
        }
        startListener();
        commit(List.of(ClusterSetting.LEASE.set(Integer.toString(LEASE_S))));
        commit(List.of(zone(Identity.loadOrCreate(node.data(), node.name()).hostId(), ZONES - 1)));
        keepLeases();
        for (int i = 0; i < hostCount; i++) {
            register(hosts.get(i), i);
        }
        List<VmEntry> vms = SampleDeployments.vms(vmCount);
        commit(SampleDeployments.deployments(vms));
        for (int i = 0; i < hostCount; i++) {
            commit(hosts.get(i)
                    .place(IntStream.iterate(i, vm -> vm < vmCount, vm -> vm + hostCount)
                            .mapToObj(vms::get)
                            .toList()));
            awaitConnection(hosts.get(i));
        }
        reportCopies();
        awaitHealthy();
        LocalCluster.await(
                "all hosts report their VMs",
                LIMIT_MS,
                () -> Stream.of(api().ask(Vms.LIST, null))
                                .filter(vm -> vm.state().equals("running"))
                                .count()
                        == vmCount);
    }

    /**
     * Starts the Raft listener through which all simulated hosts write. The node stays the only voter, and so remains
     * the leader on a busy machine. The node would admit a peer as a voter, so a temporary voter adds the listener.
     */
    private void startListener() throws IOException, InterruptedException {
        HostSimulator voter = hosts.get(0);
        HostSimulator host = hosts.get(1);
        try (RaftKvStore temporary = startPeer(voter)) {
            api().ask(
                            Nodes.ADMIT,
                            new Nodes.Newcomer(
                                    voter.id(),
                                    voter.entry().name(),
                                    voter.address().raft(),
                                    null));
            temporary.awaitAdded(LIMIT_MS);
            listener = teardown.add(startPeer(host));
            temporary
                    .addPeer(host.id(), host.address().raft())
                    .toCompletableFuture()
                    .join();
            listener.awaitAdded(LIMIT_MS);
            listener.removePeer(voter.id()).toCompletableFuture().join();
        }
    }

    private RaftKvStore startPeer(HostSimulator host) throws IOException {
        UUID group = UUID.fromString(api().ask(Nodes.CLUSTER, null).uuid());
        return RaftKvStore.start(
                RaftSettings.joining(host.id(), host.address().raft(), group, directory.resolve(host.id()))
                        .withMaxVoters(1)
                        .withTimes(LIMIT_MS, ELECTION_TIMEOUT_MS));
    }

    private void register(HostSimulator host, int index) {
        String id = host.id();
        String lease = LeaseKeeper.leaseOf(id);
        String bootId = UUID.randomUUID().toString();
        commit(List.of(
                Kind.HOSTS.put(id, host.entry()),
                Kind.HOST_NAMES.put(host.entry().name(), id),
                zone(id, index % ZONES),
                new Op.LeaseRenew(lease, LEASE_S * 1_000L),
                new Op.Put(LeaseKeeper.aliveKey(id), bootId, lease)));
        new RingMembership(listener).join(id, 1, 2).toCompletableFuture().join();
    }

    private void keepLeases() {
        List<Op> renewals = hosts.stream()
                .<Op>map(host -> new Op.LeaseRenew(LeaseKeeper.leaseOf(host.id()), LEASE_S * 1_000L))
                .toList();
        Lane lane = Background.shared().lane("simulated-leases");
        teardown.add(lane::shutdownNow);
        lane.every(RENEWAL_MS, "renewing the leases of the simulated hosts", () -> commit(renewals));
    }

    /** The node connects to one host at a time, as it does in a cluster that grows. */
    private void awaitConnection(HostSimulator host) {
        String vm = host.vmNames().get(0);
        LocalCluster.await("the node reaches " + host.entry().name(), LIMIT_MS, () -> api().get("/vms/" + vm)
                .findValuesAsText("state")
                .contains("running"));
    }

    private static Op zone(String host, int zone) {
        return Kind.LABELS.put(host, new HostLabels(Map.of(Zones.LABEL, "zone-" + (char) ('a' + zone))));
    }

    /** Reports each host's chunks as replicated, once the leader has stored the zones in the hash ring. */
    private void reportCopies() {
        StateCache stateCache = StateCache.of(listener);
        Supplier<RingSnapshot> ring = () -> RingSnapshot.fromJson(
                listener.now().get(RingSnapshot.KEY).orElseThrow().value());
        LocalCluster.await(
                "the hash ring has all zones",
                LIMIT_MS,
                () -> ring.get().zones().size() > hosts.size());
        CopyEntry done = CopyEntry.due(ring.get(), stateCache.now()).at(100, "");
        commit(hosts.stream().map(host -> Kind.COPIES.put(host.id(), done)).toList());
    }

    private void commit(List<Op> ops) {
        // A transaction has a size limit.
        int batch = 400;
        for (int from = 0; from < ops.size(); from += batch) {
            List<Op> part = ops.subList(from, Math.min(ops.size(), from + batch));
            listener.commit(new Txn(UUID.randomUUID().toString(), List.of(), part))
                    .toCompletableFuture()
                    .join();
        }
    }

    List<HostSimulator> hosts() {
        return hosts;
    }

    ApiClient api() {
        return local.client(node);
    }

    String address() {
        return node.address();
    }

    /** Returns the address of a view of the dashboard. */
    String url(String view) {
        return "http://" + node.address() + ":" + node.portBase() + "/ui/" + view;
    }

    /** Returns the user and system time of all threads of the node's process. */
    Duration nodeCpuTime() {
        return LocalCluster.nodeProcesses(node).stream()
                .flatMap(found -> ProcessHandle.of(found.pid()).stream())
                .flatMap(process -> process.info().totalCpuDuration().stream())
                .findFirst()
                .orElseThrow(
                        () -> new ToolException(ToolException.INTERNAL, "the node has exited during the benchmark"));
    }

    private void awaitHealthy() {
        LocalCluster.await("all hosts are alive", LIMIT_MS, () -> isHealthy(api().ask(Nodes.CLUSTER, null)));
    }

    private boolean isHealthy(Nodes.Cluster now) {
        return now.alive() == hosts.size() + 1 && now.leader().equals(node.name());
    }

    /** Fails if the figures would describe a smaller cluster, or a node that is not the leader. */
    void requireHealthy() {
        Nodes.Cluster now = api().ask(Nodes.CLUSTER, null);
        if (!isHealthy(now)) {
            throw new ToolException(
                    ToolException.REFUSED,
                    "the figures are invalid: " + now.alive() + " of " + now.hosts()
                            + " hosts are alive, and the leader is " + now.leader()
                            + ". Run the benchmark again on a machine with less load");
        }
    }
}
