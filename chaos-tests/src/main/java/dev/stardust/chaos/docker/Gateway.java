package dev.stardust.chaos.docker;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.InProcessCli;
import dev.stardust.chaos.net.Network;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.setup.launch.Installation;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** A running {@code stardust docker-api}, started through the launcher as a user starts it. */
public final class Gateway implements AutoCloseable {
    private static final int LIMIT_S = 300;
    private static final int SNAPSHOT_MS = 600_000;
    private static final Pattern EXPORT = Pattern.compile("(?m)^export (\\w+)='?([^'\\n]*)'?$");

    private final List<String> launcher = new ArrayList<>(List.of("env", "STARDUST_RESIDENT=off"));
    private final Network.Namespace machine;
    private final Map<String, String> node;
    private final Path directory;
    private final DockerHost host;
    private final ProcessHandle process;

    /**
     * Starts a gateway.
     *
     * @param node the variables that select the node and the token
     */
    public Gateway(Network.Namespace machine, Map<String, String> node, Path directory, String... options) {
        this.machine = machine;
        this.node = node;
        this.directory = directory;
        node.forEach((name, value) -> launcher.add(name + "=" + value));
        launcher.add(Installation.home().resolve("stardust").toAbsolutePath().toString());
        host = new DockerHost(
                machine,
                EXPORT.matcher(run("start", options))
                        .results()
                        .collect(Collectors.toMap(export -> export.group(1), export -> export.group(2))));
        process = ProcessHandle.of(status().required("pid").asLong()).orElseThrow();
    }

    private String run(String command, String... options) {
        List<String> all = new ArrayList<>(launcher);
        all.addAll(List.of("docker-api", command, "--dir", directory.toString()));
        all.addAll(List.of(options));
        return External.run(LIMIT_S, machine.wrap(all));
    }

    public DockerHost host() {
        return host;
    }

    public ProcessHandle process() {
        return process;
    }

    /** Returns the name of a container's VM, for a token without a prefix. */
    public static String vm(String container) {
        return "dk-" + container.substring(0, 12);
    }

    /** Starts no JVM, which would take CPU time from the guests. */
    private JsonNode status() {
        try {
            return new ObjectMapper()
                    .readTree(InProcessCli.run(
                            node, "docker-api", "status", "--dir", directory.toString(), "-o", "json"));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns the status of the latest starts, each with its {@code kind} and {@code reason}. */
    public List<JsonNode> latestStarts(int count) {
        List<JsonNode> starts = status().path("starts").valueStream().toList();
        return starts.subList(starts.size() - count, starts.size());
    }

    public JsonNode latestStart() {
        return latestStarts(1).get(0);
    }

    /** Waits until this many snapshots are ready, and fails once one has failed. */
    public void awaitSnapshots(int count) throws InterruptedException {
        long deadlineMs = System.currentTimeMillis() + SNAPSHOT_MS;
        while (true) {
            JsonNode snapshots = status().path("snapshots");
            List<String> states = snapshots.findValuesAsText("state");
            if (states.contains("failed") || System.currentTimeMillis() > deadlineMs) {
                throw new ToolException(ToolException.INTERNAL, "a snapshot did not become ready: " + snapshots);
            }
            if (states.stream().filter("ready"::equals).count() >= count) {
                return;
            }
            Thread.sleep(500);
        }
    }

    /** Kills the gateway with SIGKILL. */
    public void kill() {
        process.destroyForcibly();
        LocalCluster.await("the gateway has exited", LIMIT_S * 1000, () -> !isRunning());
    }

    /** An orphan may stay a zombie for a while. */
    private boolean isRunning() {
        return process.info().command().isPresent();
    }

    /** Stops the gateway and removes its guests, unless it was killed. */
    @Override
    public void close() {
        try {
            if (isRunning()) {
                run("stop", "--remove");
            }
        } finally {
            process.destroyForcibly();
        }
    }
}
