package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Operator;
import dev.stardust.chaos.docker.Gateway;
import dev.stardust.chaos.docker.JavaClient;
import dev.stardust.chaos.docker.ServiceImage;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Runs Testcontainers for Java against the gateway, on a machine outside the cluster. */
@Tag("linux-portable")
@Order(2)
@ExtendWith(SharedCluster.class)
class DockerApiTest {
    @Test
    @Timeout(900)
    void serviceStartsColdThenWarmAndTheCleanerRemovesIt(
            NetworkHosts hosts, @TempDir(cleanup = CleanupMode.ON_SUCCESS) Path directory) throws Exception {
        Operator user = hosts.user();
        try (Gateway gateway =
                new Gateway(hosts.outside(), user.cli().environment(), directory.resolve("gateway"), "--warm")) {
            assertEquals(
                    PosixFilePermissions.fromString("rw-------"),
                    Files.getPosixFilePermissions(gateway.host().socket()));
            String cold;
            String warm;
            try (JavaClient client = new JavaClient(gateway.host(), System.getProperty("java.class.path"), directory)) {
                client.step("load", ServiceImage.BUSYBOX.write(directory).toString());
                cold = client.step("web", "copied", "first");
                assertEquals("copied", client.step("get", cold));
                assertEquals(
                        "3,out,bad",
                        client.step("exec", cold, "echo used >/www/index.html; echo out; echo bad >&2; exit 3"));
                assertEquals("used", client.step("read", cold, "/www/index.html"));
                JsonNode start = gateway.latestStart();
                assertEquals("cold", start.path("kind").asText());
                assertNotEquals("", start.path("reason").asText());

                gateway.awaitSnapshots(1);
                warm = client.step("web", "copied", "second");
                assertEquals("warm", gateway.latestStart().path("kind").asText());
                assertEquals("copied|serving", client.step("logs", warm));
                assertEquals("copied", client.step("get", warm));
                assertEquals("0,used,", client.step("exec", warm, "wget -qO- first"));
                assertEquals("0,copied,", client.step("exec", cold, "wget -qO- second"));
                assertEquals("running", user.of(Gateway.vm(warm), "state"));
                assertSpareIsUsedOnce(user, gateway, client);
            }
            // The client was killed. The gateway still renews the expiry, so only the cleaner can remove its guests.
            eventually("the cleaner has removed the guests", () -> user.out("ps -a -q")
                    .lines()
                    .noneMatch(vm -> vm.equals(Gateway.vm(cold)) || vm.equals(Gateway.vm(warm))));
        }
        eventually(() -> assertEquals("", user.out("ps -a -q")));
    }

    private static void assertSpareIsUsedOnce(Operator user, Gateway gateway, JavaClient client) throws Exception {
        String first = client.step("web", "copied");
        assertEquals("warm", gateway.latestStart().path("kind").asText());
        assertEquals("0,,", client.step("exec", first, "echo used >/www/index.html"));
        client.step("stop", first);
        eventually("a spare is paused", () -> pausedVms(user).size() == 1);
        String spare = pausedVms(user).get(0);

        String second = client.step("web", "copied");
        assertEquals(spare, gateway.latestStart().path("vm").asText());
        assertEquals("copied|serving", client.step("logs", second));
        assertEquals("copied", client.step("get", second));
        assertEquals("0," + spare + ",", client.step("exec", second, "busybox hostname"));
        client.step("stop", second);
        assertFalse(user.out("ps -a -q").contains(spare));

        eventually("the next spare is paused", () -> pausedVms(user).size() == 1);
        String touched = pausedVms(user).get(0);
        user.out("unpause " + touched);
        user.shell(touched, "echo used >/www/index.html");
        assertEquals("copied", client.step("get", client.step("web", "copied")));
    }

    static List<String> pausedVms(Operator user) {
        return user.get("/vms")
                .valueStream()
                .filter(vm -> vm.path("state").asText().equals("paused"))
                .map(vm -> vm.path("name").asText())
                .toList();
    }
}
