package dev.stardust.chaos.bench.cli;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.everyday.CommandResult;
import dev.stardust.chaos.everyday.Shell;
import dev.stardust.chaos.soak.Version;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.cli.demo.ProcessTable;
import dev.stardust.ops.client.StardustClient;
import dev.stardust.ops.setup.local.FreePorts;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalTime;
import java.time.ZoneId;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CancellationException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

/**
 * A shell with the resident CLI, in which commands start the hosts n1, n2 and so on with their default settings.
 *
 * <p>{@code $it} is the launcher, which uses n1 by default. For each host, {@code $n1} is its address, {@code $host1}
 * has the options that start it, and {@code $at1} has those that send a command to it.
 */
final class BenchHosts {
    private static final int HOSTS = 6;
    private static final int QUIET_WINDOW_MS = 500;
    private static final int QUIET_CPU_PERCENT = 50;

    /** Three, because a node delays some of its background work. */
    private static final int QUIET_WINDOWS = 3;

    private static final int QUIET_LIMIT_S = 120;
    private static final Duration CALL_LIMIT = Duration.ofMinutes(3);

    private final LocalCluster cluster;
    private final Shell shell;
    private volatile boolean closed;

    /** Starts no node. The teardown kills those that commands have started. */
    BenchHosts(Teardown teardown, Map<String, String> variables) throws IOException {
        Path directory = Files.createTempDirectory("stardust-cli-").toRealPath();
        teardown.add(() -> LocalCluster.deleteTree(directory));
        cluster = teardown.add(new LocalCluster(directory));
        teardown.add(() -> closed = true);
        Map<String, String> environment = new HashMap<>(variables);
        int firstPort = LocalCluster.freePortBase(HOSTS);
        for (int n = 1; n <= HOSTS; n++) {
            int port = firstPort + (n - 1) * FreePorts.PORTS_PER_NODE;
            Member host = cluster.add("n" + n, "127.0.0.1", port, UnaryOperator.identity());
            environment.put("n" + n, address(host));
            environment.put("host" + n, "--data " + host.data() + " --name " + host.name() + " --port-base " + port);
            environment.put("at" + n, "--node " + address(host) + " --token-file " + tokenFile(host));
        }
        environment.putAll(Map.of(
                "STARDUST_RESIDENT", "on",
                "STARDUST_DATA", first().data().toString(),
                "STARDUST_NODE", address(first()),
                "STARDUST_TOKEN_FILE", tokenFile(first()).toString(),
                "XDG_RUNTIME_DIR", directory.toString(),
                "XDG_CONFIG_HOME", directory.resolve("config").toString()));
        shell = Shell.of(
                directory, List.of(Version.today().home().resolve("stardust").toString()), environment);
    }

    private static String address(Member host) {
        return host.address() + ":" + host.portBase();
    }

    private static Path tokenFile(Member host) {
        return host.data().resolve("token");
    }

    Path directory() {
        return cluster.directory();
    }

    List<Member> members() {
        return cluster.members();
    }

    Member first() {
        return cluster.members().get(0);
    }

    StardustClient client() {
        return StardustClient.of(address(first()), tokenFile(first())).withTimeout(CALL_LIMIT);
    }

    /** After Ctrl-C, a command could start a node that nobody stops. */
    void requireOpen() {
        if (closed) {
            throw new CancellationException("the benchmark was interrupted");
        }
    }

    /** Copies the nodes' logs, which the teardown deletes. */
    void copyLogs(Path target) throws IOException {
        LocalCluster.deleteTree(Files.createDirectories(target));
        Files.createDirectory(target);
        for (Member host : members()) {
            Path log = host.data().resolve("node.log");
            if (Files.exists(log)) {
                Files.copy(log, target.resolve(host.name() + ".log"));
            }
        }
    }

    /** Runs a shell command, and throws {@link ToolException} if it fails. */
    CommandResult type(String line) {
        requireOpen();
        try {
            CommandResult result = shell.type(line);
            if (result.code() != 0) {
                throw new ToolException(
                        ToolException.INTERNAL,
                        "'" + line + "' failed with exit code " + result.code() + ": "
                                + (result.out() + result.err()).strip());
            }
            return result;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new ToolException(ToolException.INTERNAL, "interrupted while running '" + line + "'", e);
        }
    }

    /** Prints a measurement with the time of day, which relates it to the nodes' logs. */
    void log(String ms, String what) {
        System.out.printf("%1$tT.%1$tL %2$7s %3$s%n", LocalTime.now(ZoneId.systemDefault()), ms, what);
    }

    /** Waits until the hosts have finished their background work, judging by their CPU time. */
    void awaitQuiet() {
        long deadlineNs = System.nanoTime() + TimeUnit.SECONDS.toNanos(QUIET_LIMIT_S);
        for (int quiet = 0; quiet < QUIET_WINDOWS; ) {
            if (System.nanoTime() - deadlineNs > 0) {
                throw new ToolException(
                        ToolException.TIMEOUT, "the hosts are still busy after " + QUIET_LIMIT_S + " s");
            }
            Map<Long, Long> before = cpuMsByProcess();
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(QUIET_WINDOW_MS));
            long usedMs = cpuMsByProcess().entrySet().stream()
                    .mapToLong(now -> Math.max(0, now.getValue() - before.getOrDefault(now.getKey(), 0L)))
                    .sum();
            quiet = usedMs * 100 < QUIET_WINDOW_MS * QUIET_CPU_PERCENT ? quiet + 1 : 0;
        }
    }

    private Map<Long, Long> cpuMsByProcess() {
        Map<Long, Long> cpuMs = new HashMap<>();
        members().stream()
                .flatMap(host -> LocalCluster.nodeProcesses(host).stream())
                .flatMap(node -> ProcessHandle.of(node.pid()).stream())
                .flatMap(node -> Stream.concat(Stream.of(node), node.descendants()))
                .forEach(process -> cpuMs.put(process.pid(), ProcessTable.cpuMs((int) process.pid())));
        return cpuMs;
    }

    /**
     * Returns a guest command that writes incompressible data to a file. It repeats a random block, because an emulated
     * guest generates random data slowly. The block's odd size makes all pages differ.
     */
    static String fill(String file, int mib) {
        return "head -c 4194305 /dev/urandom >%1$s.block; for i in $(seq %2$d); do cat %1$s.block; done >%1$s; rm %1$s.block"
                .formatted(file, mib / 4);
    }
}
