package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chaos.Cli;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.guest.ApiAgentSessions;
import dev.stardust.ops.cli.terminal.SessionClient;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.tools.ssh.PortForward;
import dev.stardust.ops.tools.ssh.PortForwarder;
import java.io.ByteArrayOutputStream;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.function.Executable;

/**
 * Checks the held starts of one guest, in the same way for VMs and containers.
 *
 * @param fields the fields of {@code POST /vms} that choose the image and the runtime, as YAML
 */
record HeldStartChecks(ApiClient api, Cli cli, String fields) {
    static final String VM = "held";

    /** Prints more than the agent's buffer holds before it reads its input. */
    private static final String COMMAND =
            "echo ran >>/runs; busybox seq 50000; cat file /run/file /scratch/file /data/file; busybox head -n 1; exit 7";

    private static final String SERVER =
            """
            echo served >/index.html
            until address=$(busybox ip -4 -o address show eth0 | busybox grep -o 'inet [0-9.]*'); do sleep 1; done
            exec busybox httpd -f -h / -p ${address#inet }:80
            """;

    /** @param whileHeld runs after the files have been copied, and must leave the guest held */
    void run(Path directory, Executable whileHeld) throws Throwable {
        create(
                VM,
                "workdir: /new, stdin: true, tmpfs: [/scratch], volumes: [{name: held, path: /data}]",
                "sh",
                "-c",
                COMMAND);
        Path file = Files.writeString(directory.resolve("file"), "copied\n");
        for (String target : List.of("/new", "/run", "/scratch", "/data")) {
            cli.run("cp", file.toString(), VM + ":" + target).ok();
        }
        assertRefused("is held", () -> api.post("/vms/held/signal", Map.of("signal", "TERM")));
        whileHeld.execute();
        assertEquals("", shell("cat /runs 2>/dev/null; true"));
        assertTrue(details().path("held").asBoolean());

        assertClientGetsAllOutput();
        api.ask(Vms.RELEASE, null, VM);
        assertFilesOfStoppedGuestAreReachable();
        assertForwarderOutlivesTheRelease();

        create("typo", "labels: {}", "missing");
        assertRefused("cannot start missing", () -> api.ask(Vms.RELEASE, null, "typo"));
    }

    private void assertClientGetsAllOutput() throws Exception {
        SessionClient session = new SessionClient(api, VM);
        session.begin(Map.of("stdin", true));
        session.send("typed\n".getBytes(StandardCharsets.UTF_8));
        api.ask(Vms.RELEASE, null, VM);
        api.ask(Vms.RELEASE, null, VM);
        assertFalse(details().has("held"));
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        assertEquals(new SessionClient.End(7, ""), session.writeTo(out, out, () -> {}));
        assertEquals(
                IntStream.rangeClosed(1, 50_000).mapToObj(n -> n + "\n").collect(Collectors.joining())
                        + "copied\n".repeat(4) + "typed\n",
                out.toString(StandardCharsets.UTF_8));
        eventually(() -> assertEquals("stopped", details().path("state").asText()));
    }

    private void assertFilesOfStoppedGuestAreReachable() throws Exception {
        api.post("/vms/held/start?hold=true", null);
        shell("echo written >>/runs; echo written >/data/file");
        api.ask(Vms.STOP, null, VM);
        assertEquals(7, details().path("exitCode").asInt());
        assertFalse(details().has("held"));
        assertRefused("it stopped while it was held", () -> api.ask(Vms.RELEASE, null, VM));

        api.ask(Vms.START, null, VM);
        eventually(() -> assertEquals("ran\nwritten\nran\nwritten\n", shell("cat /runs /data/file")));
    }

    /** The server listens only on the guest's network address. */
    private void assertForwarderOutlivesTheRelease() throws Exception {
        create("site", "networks: [{}]", "sh", "-c", SERVER);
        try (PortForwarder forwarder = new PortForwarder(new ApiAgentSessions(api, "site"), warning -> {})) {
            int port = forwarder.listen(InetAddress.getLoopbackAddress(), new PortForward(0, 80));
            api.ask(Vms.RELEASE, null, "site");
            eventually(() -> assertEquals("served\n", Page.get(port)));
        }
    }

    private void create(String name, String more, String... command) throws Exception {
        ObjectNode vm = (ObjectNode) CheckedApi.YAML.readTree("{hold: true, " + fields + ", " + more + "}");
        vm.put("name", name).set("command", ApiClient.JSON.valueToTree(command));
        Jobs.run(api, Vms.RUN, vm, name, state -> {});
    }

    private JsonNode details() {
        return api.get("/vms/" + VM);
    }

    private String shell(String script) throws Exception {
        return cli.run("exec", VM, "sh", "-c", script).ok().out();
    }

    static void assertRefused(String reason, Executable request) {
        String message = assertThrows(CliException.class, request).getMessage();
        assertTrue(message.contains(reason), message);
    }
}
