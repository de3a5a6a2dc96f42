package dev.stardust.ops.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Vms;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class ApiServerTest {
    private static final String TOKEN = "secret";

    private final List<String> stopped = new ArrayList<>();
    private ApiServer server;
    private String address;

    @BeforeEach
    void start() {
        Routes routes = new Routes()
                .on(Vms.MIGRATE, call -> new CompletableFuture<>())
                .on(Vms.STOP, call -> {
                    stopped.add(call.word("vm"));
                    return CompletableFuture.completedFuture(new Named(call.word("vm")));
                })
                .on(Deployments.DEPLOY, call -> {
                    throw new ClusterException(ErrorCode.USAGE, "this is no deployment");
                });
        server = new ApiServer(routes, TOKEN);
        int port = LocalCluster.freePortBase(1);
        server.start("127.0.0.1", port);
        address = "127.0.0.1:" + port;
    }

    @AfterEach
    void stop() {
        server.close();
    }

    @Test
    void rejectsAWrongTokenBeforeRunningTheHandler() throws IOException {
        for (String token : List.of("", "wrong", TOKEN + "x")) {
            CliException refused =
                    assertThrows(CliException.class, () -> new ApiClient(address, token).ask(Vms.STOP, null, "web"));
            assertTrue(refused.getMessage().contains("API token"), refused.getMessage());
        }
        HttpURLConnection http = (HttpURLConnection)
                URI.create("http://" + address + "/v1/vms/web/stop").toURL().openConnection();
        http.setRequestMethod("POST");
        assertEquals(HttpURLConnection.HTTP_UNAUTHORIZED, http.getResponseCode());
        assertEquals(List.of(), stopped);

        assertEquals(
                "web 1",
                new ApiClient(address, TOKEN).ask(Vms.STOP, null, "web 1").name());
        assertEquals(List.of("web 1"), stopped);
    }

    @Test
    void aBodyWithoutALengthIsLimitedToo() throws IOException {
        assertTrue(deployInChunks(4 << 20).contains("this is no deployment"));
        assertTrue(deployInChunks((4 << 20) + 1).contains("exceeds 4 MiB"));
    }

    private String deployInChunks(int bytes) throws IOException {
        HttpURLConnection http = (HttpURLConnection)
                URI.create("http://" + address + "/v1/deployments").toURL().openConnection();
        http.setRequestProperty("Authorization", "Bearer " + TOKEN);
        http.setChunkedStreamingMode(1 << 16);
        http.setDoOutput(true);
        try (OutputStream out = http.getOutputStream()) {
            out.write("x".repeat(bytes).getBytes(StandardCharsets.UTF_8));
        }
        assertTrue(http.getResponseCode() >= HttpURLConnection.HTTP_BAD_REQUEST);
        try (InputStream in = http.getErrorStream()) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    @Test
    void anImmediateFailureIsReturnedInsteadOfAJob() {
        CliException refused = assertThrows(
                CliException.class, () -> new ApiClient(address, TOKEN).postText("/deployments", "x", Map.of()));
        assertEquals("this is no deployment", refused.getMessage());
        assertEquals(ErrorCode.USAGE.exitCode(), refused.exitCode());
    }

    @Test
    void listsRunningAndFailedJobs() {
        ApiClient client = new ApiClient(address, TOKEN);
        assertThrows(CliException.class, () -> client.postText("/deployments", "x", Map.of()));
        String id =
                client.post("/vms/web/migrate", Map.of("to", "b")).path("job").asText();
        assertEquals(
                List.of("POST /deployments failed USAGE", "POST /vms/web/migrate running null"),
                Stream.of(client.ask(Api.JOBS, null))
                        .map(job -> job.request() + " " + job.state() + " " + job.code())
                        .toList());
        assertEquals(List.of(id), client.get("/jobs?running=true").findValuesAsText("job"));
    }
}
