package dev.stardust.chaos.linux;

import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.charset.StandardCharsets;

/** Fetches the web page that a guest serves on a published port. */
final class Page {
    private static final int TIMEOUT_MS = 5_000;

    private Page() {}

    /**
     * Fetches the page from 127.0.0.1.
     *
     * @throws IllegalStateException if no server responds
     */
    static String get(int port) {
        return get("127.0.0.1", port);
    }

    static String get(String host, int port) {
        try {
            HttpURLConnection connection = (HttpURLConnection) URI.create("http://" + host + ":" + port + "/index.html")
                    .toURL()
                    .openConnection();
            connection.setConnectTimeout(TIMEOUT_MS);
            connection.setReadTimeout(TIMEOUT_MS);
            try (InputStream in = connection.getInputStream()) {
                return new String(in.readAllBytes(), StandardCharsets.US_ASCII);
            } finally {
                connection.disconnect();
            }
        } catch (IOException e) {
            throw new IllegalStateException("nothing is served at port " + port + ": " + e.getMessage(), e);
        }
    }
}
