package dev.stardust.ops.cli.docker.container;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.ops.cli.docker.http.Filters;
import java.io.IOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class CleanerTest {
    @Test
    void sweepsWhenItsLastClientHasGone() throws Exception {
        CompletableFuture<Set<Filters>> swept = new CompletableFuture<>();
        try (Cleaner cleaner = new Cleaner(0, swept::complete)) {
            try (Socket staying = register(cleaner, "label=a%3D1&label=b")) {
                register(cleaner, "label=c").close();
                assertEquals("ACK", exchange(staying, "label=c"));
                assertFalse(swept.isDone());
            }
            assertEquals(
                    Set.of(
                            new Filters(Map.of("label", List.of("a=1", "b"))),
                            new Filters(Map.of("label", List.of("c")))),
                    swept.get(1, TimeUnit.MINUTES));
        }
    }

    private static Socket register(Cleaner cleaner, String line) throws IOException {
        Socket socket = new Socket(cleaner.port().address(), cleaner.port().hostPort());
        assertEquals("ACK", exchange(socket, line));
        return socket;
    }

    private static String exchange(Socket socket, String line) throws IOException {
        socket.getOutputStream().write((line + "\r\n").getBytes(StandardCharsets.UTF_8));
        return new String(socket.getInputStream().readNBytes(4), StandardCharsets.UTF_8).strip();
    }

    @Test
    void refusesAFilterThatWouldMatchEverything() {
        for (String line : List.of("name=web", "label=", "label", "label=a&", "label=%")) {
            assertThrows(IllegalArgumentException.class, () -> Cleaner.parse(line), line);
        }
    }
}
