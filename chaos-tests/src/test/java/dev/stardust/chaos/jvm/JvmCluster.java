package dev.stardust.chaos.jvm;

import static dev.stardust.testing.Eventually.eventually;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.ShutdownHook;
import dev.stardust.cluster.kv.Leadership;
import dev.stardust.cluster.kv.LeaseKeeper;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.node.JvmNode;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.ops.setup.launch.Installation;
import dev.stardust.ops.setup.local.NetworkRemoval;
import dev.stardust.vm.machine.TestGuestFile;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.worker.client.RunningWorker;
import dev.stardust.vm.worker.client.WorkerLauncher;
import dev.stardust.vm.worker.client.WorkerSettings;
import dev.stardust.vm.worker.client.WorkerUse;
import dev.stardust.vm.worker.protocol.Breakpoint;
import dev.stardust.vm.worker.server.FakeWorkers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/**
 * A cluster whose nodes run in the test's JVM, with the real scheduler, cluster state, services and HTTP API. It uses TLS and
 * host keys, and its guests are fakes unless {@link #withRealGuests} is called. All nodes log to {@code nodes.log}.
 */
public final class JvmCluster extends LocalCluster {
    /** The image of {@link #importLinux}. */
    public static final String LINUX = "app";

    private final Map<Member, JvmNode> nodes = new ConcurrentHashMap<>();
    private final Map<Member, FakeWorkers> fakes = new ConcurrentHashMap<>();
    private final Set<String> processes = new HashSet<>();
    private final NodeLog log = new NodeLog(directory().resolve("nodes.log"));
    private final ShutdownHook cleanup = ShutdownHook.add("end-cluster", super::close);
    private boolean realGuests;

    /** Creates an empty cluster. */
    public JvmCluster(Path dir) throws IOException {
        super(dir);
    }

    /** Creates an empty cluster whose nodes get these options. */
    public JvmCluster(Path dir, List<String> options) throws IOException {
        super(dir, options);
    }

    /** Forms a cluster of {@code node-1} to {@code node-SIZE}, with fake guests and the image {@link #LINUX}. */
    public static JvmCluster start(Path dir, int size) throws Exception {
        JvmCluster cluster = new JvmCluster(dir);
        try {
            int ports = freePortBase(size);
            for (int n = 1; n <= size; n++) {
                cluster.add(n, ports);
            }
            cluster.form(Operator.LIMIT_MS);
            cluster.importLinux();
            return cluster;
        } catch (Exception | AssertionError e) {
            cluster.close();
            throw e;
        }
    }

    /** Makes the nodes start confined worker processes with real guests. */
    public JvmCluster withRealGuests() {
        realGuests = true;
        return this;
    }

    /** Runs these nodes as processes, which the test can kill. All guests are then real. */
    public JvmCluster withProcesses(String... names) {
        Collections.addAll(processes, names);
        return withRealGuests();
    }

    @Override
    public Process start(Member member) throws IOException {
        if (processes.contains(member.name())) {
            return super.start(member);
        }
        if (nodes.containsKey(member) && nodes.get(member).isAlive()) {
            throw new IllegalStateException(
                    member.name() + " still runs in this JVM. To kill its process, use withProcesses");
        }
        Files.createDirectories(member.data());
        JvmNode node = new JvmNode(
                Settings.parse(arguments(member).toArray(String[]::new), variables(member)),
                realGuests ? new InstalledWorkers() : workers(member));
        nodes.put(member, node);
        return node;
    }

    /** Of a member's wrapper, only {@code env STARDUST_NAME=VALUE...} can apply to a node without a process. */
    private Map<String, String> variables(Member member) {
        Map<String, String> variables = new HashMap<>(System.getenv());
        if (!realGuests) {
            variables.putAll(Map.of(
                    "STARDUST_HYPERVISOR",
                    "qemu",
                    "STARDUST_ACCEL",
                    "tcg",
                    "STARDUST_FAST_BOOT",
                    "off",
                    "STARDUST_LAZY_FROM_MIB",
                    "off"));
        }
        for (String argument : member.wrap().apply(List.of())) {
            String[] assignment = argument.split("=", 2);
            if (argument.startsWith("STARDUST_")) {
                variables.put(assignment[0], assignment[1]);
            } else if (!argument.equals("env")) {
                throw new IllegalArgumentException(
                        member.name() + " needs a process for '" + argument + "': use withProcesses");
            }
        }
        return variables;
    }

    private FakeWorkers workers(Member member) {
        return fakes.computeIfAbsent(member, host -> new FakeWorkers());
    }

    @Override
    public void form(int timeoutMs) throws IOException {
        formWithTls(timeoutMs);
    }

    @Override
    protected void beforeJoins(Member first) {
        if (processes.isEmpty()) {
            // A busy machine must not expire a lease. The test does that, in loseHost.
            commit(first, ClusterSetting.LEASE.set("120"));
        }
    }

    /** Imports the empty image {@link #LINUX} and a kernel, which only fake guests can boot. */
    public void importLinux() throws Exception {
        Path kernel = Files.copy(TestGuestFile.extract(directory()), directory().resolve("vmlinux"));
        Files.writeString(kernel, "Linux version 6.1.0-fake (test)", StandardOpenOption.APPEND);
        operator().out("kernel import " + kernel);
        Path root = directory().resolve("app");
        Files.writeString(Files.createDirectories(root.resolve("etc")).resolve("os-release"), "ID=fake\n");
        String disk = directory().resolve("app.ext4").toString();
        External.run(60, List.of("/sbin/mke2fs", "-q", "-t", "ext4", "-d", root.toString(), disk, "4M"));
        operator().out("image import --boot --init agent --name " + LINUX + " " + disk);
    }

    /** Returns an operator at the first node that runs in this JVM. */
    public Operator operator() {
        return new Operator(
                this, members().stream().filter(nodes::containsKey).findFirst().orElseThrow());
    }

    /** Returns whether a node runs in this JVM. */
    public boolean runs(String name) {
        return nodes.containsKey(member(name));
    }

    /** Stops a node as its service does. Its VMs keep running. */
    public void stopNode(String name) {
        nodes.remove(member(name)).destroy();
    }

    /** Stops a node without notice to the cluster. Its VMs keep running, and its lease stays valid. */
    public void crashNode(String name) {
        nodes.remove(member(name)).destroyForcibly();
    }

    /** Starts a node again, and waits until it is a member. */
    public void startNode(String name) throws IOException {
        start(member(name));
        awaitState(member(name), "member", Operator.LIMIT_MS);
    }

    /** Crashes a node and its workers, and expires its lease at once. A majority of the voters must remain. */
    public void loseHost(String name) {
        String id = idOf(name);
        crashNode(name);
        workers(member(name)).killAll();
        killHost(member(name));
        eventually(
                "the lease of " + name + " has expired",
                () -> commit(operator().at(), new Op.LeaseEnd(LeaseKeeper.leaseOf(id), "not renewed")));
    }

    /** Crashes a node and its fake workers, and starts the node again within its lease. */
    public void restartWithoutWorkers(String name) throws IOException {
        crashNode(name);
        workers(member(name)).killAll();
        startNode(name);
    }

    /** Delays a step of a host's fake workers. */
    public Breakpoint breakAt(String host, String step) {
        return workers(member(host)).breakAt(step);
    }

    /** Kills the worker of a VM, and thus also the other VMs in that worker. */
    public void killWorker(String vm) throws IOException {
        if (realGuests) {
            ProcessHandle.of(Long.parseLong(operator().of(vm, "workerPid")))
                    .orElseThrow()
                    .destroyForcibly();
        } else {
            workers(member(operator().of(vm, "host"))).killWorkerOf(vm);
        }
    }

    /** Makes a voter the leader. Any other current leader must run in this JVM. */
    public void electLeader(String name) {
        String id = idOf(name);
        eventually(name + " is the leader", () -> {
            List<RaftKvStore> peers =
                    nodes.values().stream().map(JvmNode::kvStore).toList();
            peers.stream()
                    .filter(peer -> peer.leaderTerm().isPresent())
                    .forEach(leader -> Leadership.transfer(leader, id));
            return peers.stream().allMatch(peer -> peer.leader().equals(Optional.of(id)));
        });
    }

    /** Returns a node's Raft peer, with which a test can see every change of the cluster state. */
    public RaftKvStore kvStore(String name) {
        return nodes.get(member(name)).kvStore();
    }

    private String idOf(String name) {
        return NetworkRemoval.hostId(member(name).data()).orElseThrow();
    }

    private boolean commit(Member at, Op op) {
        return nodes.get(at)
                .kvStore()
                .commit(new Txn(UUID.randomUUID().toString(), List.of(), List.of(op)))
                .toCompletableFuture()
                .join()
                .applied();
    }

    @Override
    public void close() {
        try (log) {
            CompletableFuture.allOf(nodes.values().stream()
                            .map(node -> CompletableFuture.runAsync(
                                    node::destroyForcibly, Background.shared().executor("stop-node")))
                            .toArray(CompletableFuture[]::new))
                    .orTimeout(Operator.LIMIT_MS, TimeUnit.MILLISECONDS)
                    .join();
            fakes.values().forEach(FakeWorkers::killAll);
        } finally {
            nodes.clear();
            fakes.clear();
            super.close();
            cleanup.remove();
        }
    }

    /** Starts workers from the built jars, because the class archive does not match the test's class path. */
    private static final class InstalledWorkers implements WorkerLauncher {
        @Override
        public RunningWorker start(WorkerSettings settings, Path directory, WorkerUse use) throws IOException {
            return WorkerLauncher.processes().start(settings, directory, use);
        }

        @Override
        public String classPath() {
            return Installation.classPath();
        }
    }
}
