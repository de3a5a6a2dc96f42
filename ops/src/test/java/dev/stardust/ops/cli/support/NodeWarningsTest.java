package dev.stardust.ops.cli.support;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.sun.net.httpserver.HttpServer;
import dev.stardust.ops.cli.Main;
import dev.stardust.ops.cli.context.CliContext;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class NodeWarningsTest {
    @Test
    void eachWarningIsPrintedOnceOnStandardError(@TempDir Path dir) throws IOException {
        List<String> headers = List.of(
                "299 - \"unknown field 'a' was ignored\"",
                "214 proxy \"Transformation applied\"",
                "299 - \"unknown field 'a' was ignored\", 299 - \"unknown field 'b' was ignored\"");
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", http -> {
            try (http) {
                http.getResponseHeaders().put("Warning", headers);
                http.sendResponseHeaders(200, 2);
                http.getResponseBody().write(new byte[] {'[', ']'});
            }
        });
        server.start();
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        try {
            CliContext context =
                    new CliContext(dir, Map.of("STARDUST_DATA", "."), InputStream.nullInputStream(), out, err);
            String node = "127.0.0.1:" + server.getAddress().getPort();
            assertEquals(0, Main.runTyped(context, "kernel", "ls", "-o", "json", "--node", node));
        } finally {
            server.stop(0);
        }
        assertEquals(
                """
                warning: the node reports: unknown field 'a' was ignored
                warning: the node reports: unknown field 'b' was ignored
                """,
                err.toString(StandardCharsets.UTF_8));
        assertEquals("[]", out.toString(StandardCharsets.UTF_8).replaceAll("\\s", ""));
    }
}
