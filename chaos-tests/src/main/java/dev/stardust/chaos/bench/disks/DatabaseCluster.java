package dev.stardust.chaos.bench.disks;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.bench.InProcessCli;
import dev.stardust.chaos.bench.cluster.ThreeNodes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.net.URI;
import java.net.URLConnection;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;

/**
 * Three nodes with TLS, and the image that {@code benchmarks/disks} builds. Commands go to the first node that runs.
 *
 * @param diskload the image's load generator, for use outside a guest
 */
public record DatabaseCluster(LocalCluster nodes, Path diskload) {
    public static final int TIMEOUT_MS = 600_000;

    public static DatabaseCluster start(Teardown teardown) throws IOException {
        DatabaseImage image = DatabaseImage.prepare();
        DatabaseCluster cluster = new DatabaseCluster(ThreeNodes.startWithTls(teardown), image.diskload());
        Path archive = image.archive(cluster.nodes.directory());
        cluster.run("image import --name " + DatabaseImage.NAME, archive.toString());
        Files.delete(archive);
        return cluster;
    }

    /**
     * Runs a command that must succeed, and returns its output.
     *
     * @param line arguments separated by blanks
     * @param more further arguments, which may contain blanks
     */
    public String run(String line, String... more) {
        return new InProcessCli(nodes, asked())
                .run(Stream.concat(Stream.of(line.split(" ", -1)), Stream.of(more))
                        .toArray(String[]::new))
                .strip();
    }

    /** Runs a container whose volume has the same name, and is mounted at {@code /data}. */
    void runContainer(String name, String durability, String command) {
        runContainer(
                name, durability, command, " --host " + nodes.members().get(0).name());
    }

    /** Like {@link #runContainer}, on any host. A container that is bound to its host would not fail over. */
    void runMovableContainer(String name) {
        runContainer(name, "replicated", "sleep infinity", "");
    }

    private void runContainer(String name, String durability, String command, String placement) {
        run("run -d --runtime container --net none --stop-timeout 1 --memory 512MiB --restart always"
                + placement + " --name " + name + " -v " + name + ":/data:size=8GiB"
                + (durability.equals("replicated") ? ":replicated " : " ") + DatabaseImage.NAME + " " + command);
        if (durability.equals("replicated")) {
            awaitHealthy(name);
        }
    }

    DiskLoad loadOf(String container) {
        return new DiskLoad(arguments -> run("exec " + container + " diskload " + arguments), "/data/file");
    }

    /** Removes a container of {@link #runContainer} and its volume. */
    void remove(String name) {
        run("rm --force " + name);
        run("volume rm " + name);
    }

    public void awaitHealthy(String volume) {
        LocalCluster.await(
                "volume " + volume + " is healthy",
                TIMEOUT_MS,
                () -> get("/volumes/" + volume).at("/copies/state").asText().equals("healthy"));
    }

    public Member hostOf(String vm) {
        return nodes.member(get("/vms/" + vm).path("host").asText());
    }

    /** Starts a killed node, and waits until all hosts are alive. */
    public void revive(Member killed) throws IOException {
        nodes.start(killed);
        nodes.awaitState(killed, "member", TIMEOUT_MS);
        LocalCluster.await(
                "all hosts are alive",
                TIMEOUT_MS,
                () -> get("/cluster").path("alive").asInt() == nodes.members().size());
    }

    public JsonNode get(String path) {
        return api().get(path);
    }

    /** Returns a metric of a node, given without its prefix. */
    double metric(Member node, String name) throws IOException {
        URLConnection connection = URI.create("http://" + node.address() + ":" + node.portBase() + "/metrics")
                .toURL()
                .openConnection();
        connection.setRequestProperty("Authorization", "Bearer " + run("cluster metrics-token"));
        try (var in = connection.getInputStream()) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8)
                    .lines()
                    .filter(line -> line.startsWith("stardust_" + name + " "))
                    .mapToDouble(line -> Double.parseDouble(line.substring(line.indexOf(' '))))
                    .findFirst()
                    .orElseThrow(() -> new IOException(node.name() + " reports no metric " + name));
        }
    }

    private ApiClient api() {
        return nodes.client(asked());
    }

    private Member asked() {
        return nodes.members().stream()
                .filter(node -> !LocalCluster.nodeProcesses(node).isEmpty())
                .findFirst()
                .orElseThrow();
    }
}
