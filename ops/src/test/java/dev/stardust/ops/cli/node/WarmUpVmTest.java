package dev.stardust.ops.cli.node;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;
import dev.stardust.ops.apiclient.ApiClient;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

final class WarmUpVmTest {
    private static final String STARTING = "{'state': 'starting', 'remove': true}";

    private final List<String> methods = new CopyOnWriteArrayList<>();
    private HttpServer node;

    /** Starts a mock node that sends these responses in order. */
    private ApiClient responding(String... bodies) throws IOException {
        node = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        node.createContext("/", exchange -> {
            try (exchange) {
                byte[] body = bodies[methods.size()].replace('\'', '"').getBytes(StandardCharsets.UTF_8);
                methods.add(exchange.getRequestMethod());
                exchange.getResponseHeaders().set("Content-Type", "application/json");
                exchange.sendResponseHeaders(200, body.length);
                exchange.getResponseBody().write(body);
            }
        });
        node.start();
        return new ApiClient("127.0.0.1:" + node.getAddress().getPort(), "token");
    }

    @AfterEach
    void stop() {
        node.stop(0);
    }

    @Test
    void doesNotStartBesideOtherVms() throws IOException {
        assertFalse(WarmUpVm.start(responding("[{'name': 'web'}]")));
        assertEquals(List.of("GET"), methods);
    }

    @Test
    void isRemovedOnlyAfterItsStart() throws IOException {
        assertTrue(WarmUpVm.remove(responding(STARTING, STARTING, "{'state': 'running'}", "{}")));
        assertEquals(List.of("GET", "GET", "GET", "DELETE"), methods);
    }

    @Test
    void usersVmOfTheSameNameIsKept() throws IOException {
        assertFalse(WarmUpVm.remove(responding("{'state': 'running'}")));
        assertEquals(List.of("GET"), methods);
    }
}
