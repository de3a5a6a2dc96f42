package dev.stardust.ops.cli.guest;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.ApiServer;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.root.CliRun;
import dev.stardust.ops.resource.DeploymentSnapshots;
import dev.stardust.ops.resource.Guests;
import dev.stardust.ops.resource.Guests.Output;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Timeout(120)
class SshCommandsTest {
    private static final Output IDLE = output("", false);

    @TempDir
    Path directory;

    @Test
    void configurationQuotesItsArgumentsForTheShellAndForOpenSsh() {
        String config = CliRun.good("ssh-config", "web", "db", "--node", "[::1]:7700", "--token-file", "/a b/it's 5%");
        assertTrue(config.startsWith("Host web db\n"), config);
        assertTrue(
                config.contains(" ssh --stdio '--node=[::1]:7700' '--token-file=/a b/it'\\''s 5%%' -- '%h'\n"), config);
        assertEquals(
                CliException.USAGE,
                CliRun.of("ssh-config", "--node", "a:1\nUser b").code());
    }

    @ParameterizedTest
    @ValueSource(strings = {"*", "a b", "a\nUser b", "$(id)", "a'b", ".stardust", "-oProxyCommand=id"})
    void rejectsNamesThatOpenSshOrAShellWouldInterpret(String name) {
        for (String command : List.of("ssh-config", "ssh")) {
            CliRun run = CliRun.of(command, "--", name);
            assertTrue(run.code() != 0 && run.err().contains("is not the name of a VM"), run::toString);
        }
    }

    @Test
    void anOlderAgentIsReportedWithTheRemedy() throws Exception {
        Output usage = output("usage: stardust-agent [--unix SOCKET [FOLDER]]\n", true);
        // The agent rejects the tunnel, and then the older service too.
        CliRun run = forwardTo(usage, exit(2), usage, exit(2));
        assertEquals(CliException.REFUSED, run.code());
        assertTrue(run.err().matches("(?s).*is too old .* Run 'stardust restart web'.*"), run.err());
    }

    @Test
    void aGuestsErrorIsShortenedAndCannotControlTheTerminal() throws Exception {
        CliRun run = forwardTo(output("\u001b[2J" + "x".repeat(50_000), true), exit(1));
        assertEquals("stardust: in VM web: ?[2J" + "x".repeat(1020) + "\n", run.err());
    }

    @Test
    void forwardingWithoutConnectionsStopsWhenTheNodeRefusesTheToken() throws Exception {
        CliRun run = forwardTo(output("\0", false), IDLE);
        assertTrue(run.out().matches("Forwarding 127\\.0\\.0\\.1:\\d+ -> web:80\n"), run::toString);
        assertEquals(new CliRun(CliException.REFUSED, run.out(), "stardust: the token is revoked\n"), run);
    }

    /** Runs port-forward against a node that returns this output, and then refuses. */
    private CliRun forwardTo(Output... parts) throws Exception {
        Queue<Output> left = new ConcurrentLinkedQueue<>(List.of(parts));
        Routes routes = new Routes()
                .on(
                        DeploymentSnapshots.LIST,
                        call -> CompletableFuture.completedStage(new DeploymentSnapshots.Snapshot[0]))
                .on(Guests.BEGIN, call -> CompletableFuture.completedFuture(IDLE))
                .on(Guests.INPUT, call -> CompletableFuture.completedFuture(IDLE))
                .on(
                        Guests.OUTPUT,
                        call -> left.isEmpty()
                                ? CompletableFuture.failedFuture(
                                        new ClusterException(ErrorCode.REFUSED, "the token is revoked"))
                                : CompletableFuture.completedFuture(left.remove()));
        try (ApiServer node = new ApiServer(routes, "secret")) {
            int port = LocalCluster.freePortBase(1);
            node.start("127.0.0.1", port);
            Path token = Files.writeString(directory.resolve("token"), "secret");
            return CliRun.of("port-forward", "web", ":80", "--node=127.0.0.1:" + port, "--token-file=" + token);
        }
    }

    private static Output output(String text, boolean errors) {
        return new Output(text.getBytes(StandardCharsets.UTF_8), errors, 0, true, false, 0, "");
    }

    private static Output exit(int code) {
        return new Output(new byte[0], false, 0, true, true, code, "");
    }
}
