package dev.stardust.chaos.monitoring;

import static dev.stardust.testing.Eventually.eventually;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.tools.build.DebianPackages;
import dev.stardust.vm.state.Json;
import java.io.IOException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Debian's Prometheus. Its package is only unpacked, because installing it would start a service. */
final class Prometheus implements AutoCloseable {
    static final Path EXAMPLES = Cli.home().resolve("examples/monitoring");

    private final Process process;
    private final Endpoint api;

    /** Scrapes the nodes with the example configuration. The cluster's directory must contain authority.pem. */
    Prometheus(LocalCluster nodes, String token) throws IOException {
        Path directory = nodes.directory();
        List<String> targets = nodes.members().stream()
                .map(node -> "'127.0.0.1:" + node.portBase() + "'")
                .toList();
        String example = Files.readString(EXAMPLES.resolve("prometheus.yml"));
        Path config = Files.writeString(
                directory.resolve("prometheus.yml"),
                example.replace("15s", "2s").replaceAll("targets:.*", "targets: " + targets));
        Files.copy(EXAMPLES.resolve("alerts.yml"), directory.resolve("alerts.yml"));
        Files.writeString(directory.resolve("stardust.token"), token);
        api = new Endpoint(LocalCluster.freePortBase(1), null);
        process = new ProcessBuilder(
                        "setpriv",
                        "--pdeathsig",
                        "KILL",
                        program("prometheus"),
                        "--config.file=" + config,
                        "--storage.tsdb.path=" + directory.resolve("tsdb"),
                        "--web.listen-address=127.0.0.1:" + api.port())
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("prometheus.log").toFile())
                .start();
    }

    static String program(String name) throws IOException {
        DebianPackages packages = new DebianPackages();
        String version = packages.newestVersion("prometheus");
        return LabCache.ofUser()
                .get("prometheus_" + version, path -> packages.unpack("prometheus", version, path))
                .resolve("usr/bin/" + name)
                .toString();
    }

    /** Waits until a query returns a number. The quantile of an empty histogram, NaN, does not count. */
    void awaitData(String query) {
        String path = "/api/v1/query?query=" + URLEncoder.encode(query, StandardCharsets.UTF_8);
        eventually(query + " returns data", () -> Json.read(api.get(path), JsonNode.class).findValues("value").stream()
                .anyMatch(sample -> !sample.get(1).asText().equals("NaN")));
    }

    @Override
    public void close() {
        External.kill(process);
    }
}
