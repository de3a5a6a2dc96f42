package dev.stardust.ops.demo;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.cli.ApiClient;
import dev.stardust.ops.launch.NodeProcess;
import dev.stardust.ops.launch.TokenFile;
import dev.stardust.ops.member.SharedFolder;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.worker.FileTree;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.StandardSocketOptions;
import java.nio.channels.DatagramChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.UnaryOperator;

/**
 * A cluster of real node processes on this machine, each with its own ports and data directory. Used by the demo and
 * the chaos tests.
 */
public final class LocalCluster implements AutoCloseable {
    private static final int PORTS_PER_NODE = 10;

    /** Below the kernel's ephemeral port range, which starts at 32768. */
    private static final int FIRST_PORT_BASE = 17_700;

    private static final int PORT_BASE_STEP = 100;
    private static final int PORT_BASES = 140;
    private static final String NODE_MAIN = "dev.stardust.ops.node.NodeMain";
    static final String WORKER_MAIN = "dev.stardust.ops.node.WorkerMain";

    private final Path folder;
    private final Path tokenFile;
    private final String token;
    private final List<String> options;
    private final List<Member> members = new ArrayList<>();

    /**
     * A node of the cluster.
     *
     * @param name the host's name
     * @param address the address that it listens on
     * @param portBase its first port
     * @param data its data directory
     * @param wrap wraps the node's command line, for example to enter a network namespace
     */
    public record Member(String name, String address, int portBase, Path data, UnaryOperator<List<String>> wrap) {
        /** The file with a VM's serial output. */
        public Path serialLog(String vm) {
            return vmFolder(vm).resolve("serial.log");
        }

        /** The directory of a VM on this node. */
        public Path vmFolder(String vm) {
            return DataLayout.vms(data).resolve(vm);
        }

        /** The marker file that is created just before an incoming migrated guest resumes. */
        public Path startedMark(String vm) {
            return DataLayout.records(data).resolve(vm).resolve("started");
        }
    }

    /** A cluster whose nodes will live below {@code folder}, which must exist. */
    public LocalCluster(Path folder) throws IOException {
        // These hosts and their emulated guests share a few CPUs, so allow a longer migration downtime.
        this(folder, List.of("--memory-mib", "4096", "--downtime-limit-ms", "8000"));
    }

    /** Creates a cluster whose nodes are started with these options. */
    public LocalCluster(Path folder, List<String> options) throws IOException {
        this.options = List.copyOf(options);
        this.folder = folder.toRealPath();
        this.tokenFile = this.folder.resolve("token");
        this.token = TokenFile.loadOrCreate(tokenFile);
    }

    /** The directory with all the cluster's files. */
    public Path folder() {
        return folder;
    }

    /** The file with the API token that all nodes share. */
    public Path tokenFile() {
        return tokenFile;
    }

    /** All nodes that were added. */
    public List<Member> members() {
        return List.copyOf(members);
    }

    /** The node with this name. */
    public Member member(String name) {
        return members.stream()
                .filter(m -> m.name().equals(name))
                .findFirst()
                .orElseThrow(() -> new IllegalArgumentException("no node " + name));
    }

    /** Adds node {@code node-N} on loopback without starting it; ports are {@code portBase + 10 * (N - 1)} and on. */
    public Member add(int number, int portBase) {
        return add("node-" + number, "127.0.0.1", portBase + PORTS_PER_NODE * (number - 1), UnaryOperator.identity());
    }

    /** Adds a node without starting it. */
    public Member add(String name, String address, int portBase, UnaryOperator<List<String>> wrap) {
        boolean twin = members.stream().anyMatch(m -> m.name().equals(name));
        Path data = folder.resolve(twin ? name + "-" + (members.size() + 1) : name);
        Member member = new Member(name, address, portBase, data, wrap);
        members.add(member);
        return member;
    }

    /** Starts a node's process; its output goes to {@code node.log} in its data folder. */
    public Process start(Member member) throws IOException {
        Files.createDirectories(member.data());
        List<String> words = new ArrayList<>(List.of(
                "--data",
                member.data().toString(),
                "--name",
                member.name(),
                "--bind",
                member.address(),
                "--port-base",
                Integer.toString(member.portBase()),
                "--token-file",
                tokenFile.toString(),
                "--insecure"));
        words.addAll(options);
        ProcessBuilder node = NodeProcess.builder(words);
        List<String> command = new ArrayList<>(member.wrap().apply(node.command()));
        // Give the node its own session, like a service. The kernel divides CPU time by session, and each worker has
        // one.
        command.add(0, "setsid");
        node.command(command);
        node.redirectErrorStream(true);
        node.redirectOutput(ProcessBuilder.Redirect.appendTo(
                member.data().resolve("node.log").toFile()));
        return node.start();
    }

    /** A client of a node's API. */
    public ApiClient client(Member member) {
        return new ApiClient(member.address() + ":" + member.portBase(), token);
    }

    /** Waits until a node's API says that it is a member, or standby when it has no cluster yet. */
    public void awaitState(Member member, String state, int timeoutMs) {
        await("node " + member.name() + " is " + state, timeoutMs, () -> state.equals(nodeState(member)));
    }

    private String nodeState(Member member) {
        try {
            return client(member).get("/node").path("state").asText();
        } catch (RuntimeException e) {
            // Not listening yet: that is what is being waited for.
            return "";
        }
    }

    /** Starts all nodes and makes one cluster of them: the first makes it, the others join. */
    public void form(int timeoutMs) throws IOException {
        for (Member member : members) {
            start(member);
        }
        for (Member member : members) {
            awaitState(member, "standby", timeoutMs);
        }
        Member first = members.get(0);
        client(first).post("/cluster/init", Map.of());
        awaitState(first, "member", timeoutMs);
        for (Member member : members.subList(1, members.size())) {
            client(member).post("/cluster/join", Map.of("member", first.address() + ":" + first.portBase()));
            awaitState(member, "member", timeoutMs);
        }
        await("all hosts are alive", timeoutMs, () -> {
            JsonNode hosts = client(first).get("/nodes");
            int alive = 0;
            for (JsonNode host : hosts) {
                alive += host.path("state").asText().equals("alive") ? 1 : 0;
            }
            return alive == members.size();
        });
    }

    /** Finds a member's node processes in {@code /proc}. */
    public static List<ProcessTable.Found> nodeProcesses(Member member) {
        return ProcessTable.of(NODE_MAIN, member.data());
    }

    /** Finds a member's worker processes in {@code /proc}. */
    public static List<ProcessTable.Found> workerProcesses(Member member) {
        return ProcessTable.of(WORKER_MAIN, member.data());
    }

    /** Kills only the node process with SIGKILL. Its workers keep running. */
    public static void killNode(Member member) {
        kill(nodeProcesses(member));
    }

    /** Simulates a power cut: kills the node process and then its workers with SIGKILL. */
    public static void killHost(Member member) {
        kill(nodeProcesses(member));
        kill(workerProcesses(member));
    }

    private static void kill(List<ProcessTable.Found> processes) {
        for (ProcessTable.Found p : processes) {
            ProcessHandle.of(p.pid()).ifPresent(h -> {
                h.destroyForcibly();
                try {
                    h.onExit().get(10, TimeUnit.SECONDS);
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                } catch (java.util.concurrent.ExecutionException | java.util.concurrent.TimeoutException e) {
                    throw new IllegalStateException("process " + p.pid() + " did not die of SIGKILL", e);
                }
            });
        }
    }

    /** Waits for something to become true. */
    public static void await(String what, int timeoutMs, BooleanSupplier condition) {
        long end = System.nanoTime() + timeoutMs * 1_000_000L;
        RuntimeException last = null;
        do {
            try {
                if (condition.getAsBoolean()) {
                    return;
                }
                last = null;
            } catch (RuntimeException e) {
                last = e;
            }
            try {
                Thread.sleep(100);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new IllegalStateException("interrupted while waiting: " + what, e);
            }
        } while (System.nanoTime() < end);
        throw new IllegalStateException(
                "timed out after " + timeoutMs / 1000 + " s waiting until: " + what + (last == null ? "" : " (" + last.getMessage() + ")"),
                last);
    }

    /**
     * Returns a port base at which all ports of {@code nodes} nodes are free now. The search starts at random to avoid
     * races.
     */
    public static int freePortBase(int nodes) {
        int first = ThreadLocalRandom.current().nextInt(PORT_BASES);
        for (int n = 0; n < PORT_BASES; n++) {
            int base = FIRST_PORT_BASE + (first + n) % PORT_BASES * PORT_BASE_STEP;
            if (free(base, nodes)) {
                return base;
            }
        }
        throw new IllegalStateException("no free ports at or above " + FIRST_PORT_BASE);
    }

    private static boolean free(int base, int nodes) {
        for (int node = 0; node < nodes; node++) {
            for (int port = base + node * PORTS_PER_NODE; port < base + node * PORTS_PER_NODE + 4; port++) {
                InetSocketAddress address = new InetSocketAddress(InetAddress.getLoopbackAddress(), port);
                try (ServerSocket tcp = new ServerSocket();
                        DatagramChannel udp = DatagramChannel.open()) {
                    tcp.setOption(StandardSocketOptions.SO_REUSEADDR, true);
                    tcp.bind(address);
                    udp.bind(address);
                } catch (IOException e) {
                    return false;
                }
            }
        }
        return true;
    }

    /** Kills every node and worker of this cluster. The files are kept. */
    @Override
    public void close() {
        members.forEach(LocalCluster::killHost);
        for (Member member : members) {
            try {
                SharedFolder.removeLeft(member.data());
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
    }

    /** Deletes a directory tree without a checked exception, for use in clean-up code. */
    public static void deleteTree(Path folder) {
        try {
            FileTree.delete(folder);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
