package dev.stardust.ops.cli.support;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;
import dev.stardust.cluster.security.Authority;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.Main;
import dev.stardust.ops.cli.context.CliContext;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class NodeProxyTest {
    @TempDir
    Path dir;

    private final ByteArrayOutputStream output = new ByteArrayOutputStream();

    private int listKernels(String node, String proxy) {
        Map<String, String> environment = Map.of("HTTP_PROXY", proxy, "STARDUST_DATA", dir.toString());
        CliContext context = new CliContext(dir, environment, InputStream.nullInputStream(), output, output);
        return Main.runTyped(context, "kernel", "ls", "--node", node);
    }

    @Test
    void theHostNameOfThisMachineIsNotRemote() throws IOException {
        Path hostName = Files.writeString(dir.resolve("hostname"), "here.invalid\n");
        assertTrue(NodeOptions.namesThisMachine("Here.invalid", hostName));
        assertFalse(NodeOptions.namesThisMachine("node.invalid", hostName));
        assertFalse(NodeOptions.namesThisMachine("here.invalid", dir.resolve("missing")));
    }

    @Test
    void plainTextToAnotherMachineNeedsThePrefixAndNoCertificate() throws IOException {
        Path token = Files.writeString(dir.resolve("token"), "secret");
        // Creating a client sends nothing.
        assertThrows(CliException.class, () -> new NodeOptions("198.51.100.1:7700", token).client());
        NodeOptions allowed = new NodeOptions("http://198.51.100.1:7700", token);
        assertEquals(Optional.of("http://198.51.100.1:7700"), allowed.client().browserOrigin());
        assertThrows(
                CliException.class, () -> allowed.at("198.51.100.2:7700", false).client());
        assertTrue(
                allowed.at("198.51.100.2:7700", true).client().browserOrigin().isPresent());

        Files.writeString(
                dir.resolve("authority.pem"),
                Authority.make("test", Instant.now()).publicText());
        assertEquals(Optional.empty(), allowed.client().browserOrigin());
    }

    @Test
    void aTokenFileInUtf16NeedsAByteOrderMark() throws IOException {
        Path token = Files.writeString(dir.resolve("token"), "\uFEFFsecret\r\n", StandardCharsets.UTF_16LE);
        NodeOptions options = new NodeOptions("127.0.0.1:7700", token);
        assertEquals("127.0.0.1:7700", options.client().address()); // Creating a client sends nothing.

        Files.writeString(token, "secret", StandardCharsets.UTF_16LE);
        assertEquals(
                "the token file " + token
                        + " is not UTF-8 text (it has zero bytes, like UTF-16 without a byte order mark): save it as UTF-8",
                assertThrows(CliException.class, options::client).getMessage());
    }

    @Test
    void onlyARemoteNodeIsReachedThroughTheProxy() throws IOException {
        List<String> requests = new CopyOnWriteArrayList<>();
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", http -> {
            try (http) {
                requests.add(http.getRequestURI().toString());
                http.sendResponseHeaders(
                        "down.invalid".equals(http.getRequestURI().getHost()) ? 502 : 200, 2);
                http.getResponseBody().write(new byte[] {'[', ']'});
            }
        });
        server.start();
        try {
            String address = "127.0.0.1:" + server.getAddress().getPort();
            assertEquals(CliException.REFUSED, listKernels("node.invalid:7700", address));
            assertEquals(0, listKernels("http://node.invalid:7700", address));
            assertEquals(0, listKernels(address, address));
            assertEquals(List.of("http://node.invalid:7700/v1/kernels", "/v1/kernels"), requests);
            assertEquals(CliException.REFUSED, listKernels("http://down.invalid:7700", address));
            String text = output.toString(StandardCharsets.UTF_8);
            assertTrue(text.contains("use --node http://node.invalid:7700"), text);
            assertTrue(text.contains("add down.invalid to NO_PROXY"), text);
        } finally {
            server.stop(0);
        }
    }
}
