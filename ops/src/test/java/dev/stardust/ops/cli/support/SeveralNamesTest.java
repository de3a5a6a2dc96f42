package dev.stardust.ops.cli.support;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.root.CliRun;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Commands with several names try each name, report each result, and exit with the code of the first failure. */
final class SeveralNamesTest {
    private static final Set<String> SHUT_DOWN = ConcurrentHashMap.newKeySet();

    @TempDir
    static Path dir;

    private static HttpServer node;

    @BeforeAll
    static void startMockNode() throws IOException {
        node = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        node.createContext("/", SeveralNamesTest::respond);
        node.start();
    }

    @BeforeEach
    void startVms() {
        SHUT_DOWN.clear();
    }

    @AfterAll
    static void stopMockNode() {
        node.stop(0);
    }

    /** The name "typo" does not exist, "busy" is in use, and VM "broken" does not start. */
    private static void respond(HttpExchange exchange) throws IOException {
        String path = exchange.getRequestURI().getPath();
        String name = path.split("/", -1)[3];
        int status = name.equals("typo") ? 404 : name.equals("busy") || path.endsWith("/broken/start") ? 409 : 200;
        if (path.endsWith("/graceful-stop")) {
            SHUT_DOWN.add(name);
        }
        boolean runs = name.startsWith("up") && !SHUT_DOWN.contains(name);
        String state = path.startsWith("/v1/jobs/") ? "done" : runs ? "running" : "ended";
        String body = status == 200
                ? "{'name': '" + name + "', 'job': '1', 'state': '" + state + "'}"
                : "{'code': '" + (status == 404 ? "NOT_FOUND" : "CONFLICT") + "', 'message': 'no'}";
        byte[] bytes = body.replace('\'', '"').getBytes(StandardCharsets.UTF_8);
        exchange.getResponseHeaders().set("Content-Type", "application/json");
        exchange.sendResponseHeaders(status, bytes.length);
        exchange.getResponseBody().write(bytes);
        exchange.close();
    }

    private static CliRun onNode(String command) {
        String options = " --node 127.0.0.1:" + node.getAddress().getPort() + " --token-file " + dir.resolve("token");
        return CliRun.of((command + options).split(" "));
    }

    private static CliRun onStore(String command) {
        return CliRun.of((command + " --store " + dir.resolve("store")).split(" "));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "rm",
                "stop",
                "start",
                "restart",
                "kill",
                "image rm",
                "kernel rm",
                "volume rm",
                "volume inspect -q",
                "snapshot rm",
                "snapshot protect",
                "snapshot unprotect"
            })
    void everyNameIsTriedAndReported(String command) {
        assertEquals(
                new CliRun(CliException.NOT_FOUND, "up1\nup2\n", "stardust: typo: no\nstardust: busy: no\n"),
                onNode(command + " up1 typo busy up2"));
    }

    @Test
    void waitPrintsTheCodesOfTheOtherVms() {
        assertEquals(new CliRun(CliException.NOT_FOUND, "0\n0\n", "stardust: typo: no\n"), onNode("wait a typo b"));
    }

    @Test
    void jsonListsTheSuccessesAndIsAbsentWithoutAny() throws IOException {
        assertEquals(
                "[{\"name\":\"a\"}]",
                ApiClient.JSON
                        .readTree(onNode("volume rm -o json typo a").out())
                        .toString());
        assertEquals(new CliRun(CliException.NOT_FOUND, "", "stardust: no\n"), onNode("volume rm -o json typo"));
    }

    @Test
    void aFailedRestartReportsThatTheVmWasStopped() {
        assertEquals(
                new CliRun(CliException.CONFLICT, "", "stardust: VM broken was stopped, but its start failed: no\n"),
                onNode("restart broken"));
    }

    @Test
    void aStoreFollowsTheSameRule() throws IOException {
        Path disk = Files.write(dir.resolve("disk.raw"), new byte[1 << 20]);
        assertEquals(0, onStore("image import " + disk).code());
        assertEquals(0, onStore("volume create a --size 1MiB").code());

        assertPartial(CliException.CONFLICT, "a", List.of("b", "c"), onStore("volume clone a b a c"));
        assertPartial(CliException.NOT_FOUND, "typo", List.of("a", "b"), onStore("volume dedup a typo b"));
        assertPartial(CliException.NOT_FOUND, "typo", List.of("a", "b"), onStore("volume inspect -q a typo b"));
        assertPartial(CliException.NOT_FOUND, "typo", List.of("a", "b"), onStore("volume rm a typo b"));
        assertEquals("c\n", onStore("volume ls -q").out());
        assertPartial(CliException.NOT_FOUND, "typo", List.of("disk"), onStore("image rm typo disk"));
    }

    private static void assertPartial(int code, String failed, List<String> succeeded, CliRun run) {
        assertEquals(code, run.code(), run.err());
        assertTrue(run.err().startsWith("stardust: " + failed + ": "), run.err());
        assertEquals(
                succeeded, run.out().lines().map(line -> line.split(":", 2)[0]).toList());
    }
}
