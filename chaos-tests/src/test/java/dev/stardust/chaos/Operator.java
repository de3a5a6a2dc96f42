package dev.stardust.chaos;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.cli.demo.ProcessTable;
import dev.stardust.ops.node.PendingWork;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.URLConnection;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;

/** Acts as the operator of a local cluster: runs commands against one node and waits for their effects. */
public record Operator(LocalCluster nodes, Member at) {
    /** The timeout of every wait. */
    public static final int LIMIT_MS = 120_000;

    /** Returns an operator that uses another node. */
    public Operator at(String name) {
        return new Operator(nodes, nodes.member(name));
    }

    public Cli cli() {
        return Cli.of(nodes, at);
    }

    /** Runs a command whose arguments contain no spaces. */
    public Cli.Answer type(String line) throws Exception {
        return cli().run(line.split(" ", -1));
    }

    /** Runs a command that must succeed, and returns its output. */
    public String out(String line) throws Exception {
        return type(line).ok().out();
    }

    /** Writes the text to a file and runs a command with that file as its last argument. */
    public Cli.Answer with(String line, String file) throws Exception {
        return type(line + " " + Files.writeString(nodes.directory().resolve("file.yaml"), file));
    }

    /** Runs a script in a guest and returns its output. */
    public String shell(String vm, String script) throws Exception {
        return cli().run("exec", vm, "sh", "-c", script).ok().out();
    }

    public JsonNode get(String path) {
        return nodes.client(at).get(path);
    }

    /** Returns one of the node's metrics without labels, named without "stardust_". */
    public double metric(String name) {
        try {
            URLConnection request = URI.create("http://" + at.address() + ":" + at.portBase() + "/metrics")
                    .toURL()
                    .openConnection();
            request.setRequestProperty(
                    "Authorization",
                    "Bearer " + get("/cluster/metrics-token").path("token").asText());
            try (InputStream in = request.getInputStream()) {
                return new String(in.readAllBytes(), StandardCharsets.UTF_8)
                        .lines()
                        .filter(line -> line.startsWith("stardust_" + name + " "))
                        .mapToDouble(line -> Double.parseDouble(line.split(" ", -1)[1]))
                        .findFirst()
                        .orElseThrow();
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns a field of a VM's status. */
    public String of(String vm, String field) {
        return get("/vms/" + vm).path(field).asText();
    }

    /** Waits until a field of an API response contains the given text. An empty field stands for the whole response. */
    public void await(String path, String field, String part) {
        eventually(() -> {
            JsonNode response = get(path);
            String value =
                    field.isEmpty() ? response.toString() : response.path(field).asText();
            assertTrue(value.contains(part), () -> path + " has no '" + part + "' in '" + field + "': " + response);
        });
    }

    /**
     * Waits until the cluster has no pending work, and the view of every live node is current. A test can then assert once,
     * also that something has not happened.
     */
    public void settle() {
        eventually(() -> {
            List<ApiClient> living = get("/nodes")
                    .valueStream()
                    .filter(host -> !Set.of("dead", "stopped")
                            .contains(host.path("state").asText()))
                    .map(host -> nodes.client(nodes.member(host.path("name").asText())))
                    .toList();
            assertEquals(List.of(), PendingWork.of(living));
        });
    }

    /** Removes all deployments, VMs and volumes, so that the next test can use the cluster. */
    public void removeEverything() throws Exception {
        settle();
        removeAll("deployment ls -q", "deployment rm --force ");
        removeAll("ps -a -q", "rm --force ");
        removeAll("volume ls -q", "volume rm ");
        settle();
    }

    private void removeAll(String list, String remove) throws Exception {
        for (String name : out(list).lines().toList()) {
            out(remove + name);
        }
    }

    /** Waits until the VM would fail over if its host died. */
    public void awaitFailoverReady(String vm) {
        await("/vms/" + vm + "/explanation", "death", "it restarts on another host");
    }

    /** Stops a node as its service does, and leaves its workers running. */
    public static void stopNode(Member host) throws Exception {
        signal("TERM", LocalCluster.nodeProcesses(host));
        eventually(host.name() + " has exited", () -> LocalCluster.nodeProcesses(host)
                .isEmpty());
    }

    /** Starts a node that has exited, and waits until it is a member again. */
    public void startNode(Member host) throws IOException {
        nodes.start(host);
        nodes.awaitState(host, "member", LIMIT_MS);
    }

    /** Sends a signal to processes of this cluster. */
    public static void signal(String name, List<ProcessTable.Found> processes) throws Exception {
        for (ProcessTable.Found process : processes) {
            External.run(10, List.of("kill", "-" + name, Long.toString(process.pid())));
        }
    }

    /** Checks that the guest keeps running on that host and finds its memory intact. */
    public void assertGuestRuns(String vm, String host) {
        Path log = nodes.member(host).serialLog(vm);
        long before = GuestLog.read(log).last().map(GuestLog.Heartbeat::n).orElse(0L);
        eventually(vm + " sends heartbeats on " + host, () -> GuestLog.read(log)
                .last()
                .filter(beat -> beat.n() > before + 1)
                .isPresent());
        assertEquals(0, GuestLog.read(log).last().orElseThrow().errors());
    }
}
