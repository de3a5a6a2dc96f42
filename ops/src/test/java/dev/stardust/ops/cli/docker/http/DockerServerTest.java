package dev.stardust.ops.cli.docker.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DockerServerTest {
    private final DockerServer server = new DockerServer();
    private Path socket;

    @BeforeEach
    void start(@TempDir Path directory) throws IOException {
        socket = directory.resolve("s");
        server.on("GET /images/*/json", exchange -> exchange.json(List.of(exchange.name(), exchange.query("q"))))
                .on("POST /body", exchange -> exchange.json(exchange.body()))
                .on(
                        "GET /filters",
                        exchange -> exchange.json(exchange.filters("label").acceptsLabels(Map.of("a", "1", "b", ""))))
                .on("GET /refused", exchange -> {
                    throw CliException.ofRejectedToken("the token was revoked");
                })
                .on("POST /echo", exchange -> {
                    try (RawConnection connection = exchange.hijack(false)) {
                        byte[] all = connection.input().readAllBytes();
                        Frames.of(connection.output(), Frames.STDERR, false, true)
                                .write(all);
                    }
                })
                .start(socket);
    }

    @AfterEach
    void stop() throws IOException {
        server.close();
    }

    private String send(String line, String headers, String body) throws IOException {
        try (SocketChannel channel = SocketChannel.open(UnixDomainSocketAddress.of(socket))) {
            channel.write(StandardCharsets.UTF_8.encode(line + " HTTP/1.0\r\n" + headers + "\r\n" + body));
            channel.shutdownOutput();
            return new String(Channels.newInputStream(channel).readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    private void assertResponse(int status, String part, String response) {
        assertTrue(response.startsWith("HTTP/1.1 " + status) && response.contains(part), response);
    }

    @Test
    void outputContinuesAfterTheClientHasClosedItsInput() throws IOException {
        String response = send("POST /v1.44/echo", "Upgrade: tcp\r\n", "early");
        assertResponse(101, "multiplexed-stream", response);
        assertTrue(response.endsWith("\r\n\r\n\2\0\0\0\0\0\0\5early"), response);
    }

    @Test
    void namesKeepTheirSlashesWithAnySupportedVersion() throws IOException {
        for (String path : List.of("/images/a/b:1/json", "/v1.24/images/a%2Fb:1/json", "/v1.44/images/a/b%3A1/json")) {
            assertResponse(200, "[\"a/b:1\",\"x y\"]", send("GET " + path + "?q=x+y", "", ""));
        }
        assertResponse(400, "DOCKER_API_VERSION", send("GET /v1.100/images/a/json", "", ""));
    }

    @Test
    void errorsNameTheirCause() throws IOException {
        assertResponse(501, "does not support GET /unknown", send("GET /unknown", "", ""));
        assertResponse(403, "revoked", send("GET /refused", "", ""));
        assertResponse(400, "not valid JSON", send("POST /body", "Content-Length: 1\r\n", "{"));
        assertResponse(400, "JSON object", send("POST /body", "Content-Length: 2\r\n", "[]"));
        assertResponse(501, "the filter 'until'", filters("{\"until\":[\"1\"]}"));
        assertResponse(400, "invalid filters", filters("[\"label\"]"));
    }

    @Test
    void allLabelsOfAFilterMustMatch() throws IOException {
        assertResponse(200, "true", filters("{\"label\":[\"a=1\",\"b\"]}"));
        assertResponse(200, "false", filters("{\"label\":{\"a=1\":true,\"c\":true}}"));
        assertResponse(200, "false", filters("{\"label\":[\"a=\"]}"));
    }

    private String filters(String json) throws IOException {
        return send("GET /filters?filters=" + ApiClient.escape(json), "", "");
    }

    @Test
    void onlyItsUserMayUseTheSocket() throws IOException {
        assertEquals(
                "rw-------",
                java.nio.file.attribute.PosixFilePermissions.toString(Files.getPosixFilePermissions(socket)));
    }
}
