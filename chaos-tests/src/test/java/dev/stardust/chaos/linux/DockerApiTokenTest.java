package dev.stardust.chaos.linux;

import static dev.stardust.chaos.linux.DockerApiSoakTest.out;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.docker.Gateway;
import dev.stardust.chaos.everyday.CommandResult;
import dev.stardust.chaos.everyday.Shell;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Checks that the gateway has only the rights of its token. Named tokens need a cluster with TLS. */
@Tag("soak")
class DockerApiTokenTest {
    @Test
    @Timeout(900)
    void foreignPrefixAndRevokedTokenAreRefused(@TempDir(cleanup = CleanupMode.ON_SUCCESS) Path directory)
            throws Exception {
        DockerApiSoakTest.assumeDocker();
        try (ContainerHosts hosts = new ContainerHosts(6)) {
            hosts.add().start();
            Cli admin = hosts.secure();
            admin.run("volume", "create", "bob-data").ok();
            admin.run("run", "-d", "--runtime", "container", "--name", "bob-web", "box", "sleep", "100000")
                    .ok();
            Path token = Files.writeString(
                    hosts.files().resolve("ann"),
                    admin.run("token create ann --role operator --prefix ann- --allow-containers --format {{.token}}"
                                    .split(" "))
                            .ok()
                            .out());
            Cli ann = admin.withVariables(Map.of("STARDUST_TOKEN_FILE", token.toString()));
            try (Gateway gateway = new Gateway(
                    hosts.addMachine("client"),
                    ann.environment(),
                    directory.resolve("gateway"),
                    "--runtime",
                    "container")) {
                Shell shell = gateway.host().shell(directory.resolve("shell"));
                String own = out(shell, "$it run -d --name web box sleep 100000");
                String vms = "ann-" + Gateway.vm(own) + "\nbob-web\n";
                assertEquals(vms, admin.run("ps", "-q").ok().out());
                assertEquals("web", out(shell, "$it ps -a --format '{{.Names}}'"));
                for (String line : List.of("exec bob-web true", "logs bob-web", "stop bob-web", "cp bob-web:/etc .")) {
                    assertRefused(shell, line, "bob-web");
                }
                assertRefused(shell, "volume rm bob-data", "bob-data");
                assertRefused(shell, "rmi box", "box");
                admin.run("volume", "inspect", "bob-data").ok();
                admin.run("image", "inspect", "box").ok();

                admin.run("token", "revoke", "ann").ok();
                for (String line : List.of("run -d box sleep 100000", "exec web true", "logs web", "rm -f web")) {
                    assertRefused(shell, line, "token");
                }
                assertEquals(
                        vms,
                        admin.run("ps", "-q", "--filter", "state=running").ok().out());
                gateway.kill();
            }
        }
    }

    private static void assertRefused(Shell shell, String line, String cause) throws Exception {
        CommandResult result = shell.type("$it " + line);
        assertNotEquals(0, result.code(), () -> line + ": " + result);
        assertTrue(result.err().contains(cause), () -> line + ": " + result);
    }
}
