package dev.stardust.ops.cli.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.store.file.ProcessUser;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class PrivateRedirectTest {
    private static final String LINK = "http://127.0.0.1:7700/ui/#ticket=secret";

    private static Socket request(PrivateRedirect redirect) throws IOException {
        Socket browser = new Socket(
                InetAddress.getLoopbackAddress(), URI.create(redirect.address()).getPort());
        browser.getOutputStream().write("GET / HTTP/1.1\r\nHost: x\r\n\r\n".getBytes(StandardCharsets.UTF_8));
        return browser;
    }

    @Test
    void theUsersOwnBrowserGetsTheLink() throws IOException {
        try (PrivateRedirect redirect = new PrivateRedirect(LINK, ProcessUser.id());
                Socket browser = request(redirect)) {
            assertTrue(redirect.serve(Duration.ofMinutes(1)));
            String response = new String(browser.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            assertEquals("Location: " + LINK, response.lines().toList().get(1));
        }
    }

    @Test
    void anotherUserGetsNothing() throws IOException {
        try (PrivateRedirect redirect = new PrivateRedirect(LINK, ProcessUser.id() + 1L);
                Socket browser = request(redirect)) {
            assertFalse(redirect.serve(Duration.ofMillis(100)));
            assertThrows(IOException.class, () -> new DataInputStream(browser.getInputStream()).readByte());
        }
    }
}
