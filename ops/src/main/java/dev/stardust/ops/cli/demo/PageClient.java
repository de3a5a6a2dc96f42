package dev.stardust.ops.cli.demo;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

/**
 * An HTTP client that requests a page every 20 ms over a new connection until it is closed. A missing or wrong response
 * counts as a failure; TCP retransmissions do not.
 */
final class PageClient implements AutoCloseable {
    private static final int PERIOD_MS = 20;
    private static final int TIMEOUT_MS = 30_000;

    private final InetSocketAddress server;
    private final String path;
    private final String page;
    private final Lane lane = Background.shared().lane("visitor");
    private final List<String> failures = new ArrayList<>();
    private long answered;
    private long lastAnswerNs;
    private long longestGapNs;

    PageClient(InetSocketAddress server, String path, String page) {
        this.server = server;
        this.path = path;
        this.page = page;
        lastAnswerNs = System.nanoTime();
        lane.execute(this::visit);
    }

    /** Sends one request and returns the response body. */
    static String get(InetSocketAddress server, String path) throws IOException {
        try (Socket socket = new Socket()) {
            socket.setSoTimeout(TIMEOUT_MS);
            socket.connect(server, TIMEOUT_MS);
            socket.getOutputStream().write(("GET " + path + " HTTP/1.0\r\n\r\n").getBytes(StandardCharsets.US_ASCII));
            String answer = new String(socket.getInputStream().readAllBytes(), StandardCharsets.ISO_8859_1);
            int body = answer.indexOf("\r\n\r\n");
            if (body < 0 || !answer.matches("(?s)HTTP/1\\.[01] 200 .*")) {
                throw new IOException("unexpected response for " + path + ": "
                        + answer.lines().findFirst().orElse("nothing"));
            }
            return answer.substring(body + 4);
        }
    }

    private void visit() {
        long startedNs = System.nanoTime();
        String failure = null;
        try {
            String body = get(server, path);
            if (!body.equals(page)) {
                failure = "received a wrong page of " + body.length() + " bytes";
            }
        } catch (IOException e) {
            failure = e.toString();
        }
        note(failure);
        lane.after(PERIOD_MS - (System.nanoTime() - startedNs) / 1_000_000, this::visit);
    }

    private synchronized void note(String failure) {
        if (failure != null) {
            failures.add(failure);
            return;
        }
        long nowNs = System.nanoTime();
        answered++;
        longestGapNs = Math.max(longestGapNs, nowNs - lastAnswerNs);
        lastAnswerNs = nowNs;
    }

    synchronized long answered() {
        return answered;
    }

    /** Describes each failed request. */
    synchronized List<String> failures() {
        return List.copyOf(failures);
    }

    /** Returns the longest gap between two correct responses since the last call, in milliseconds. */
    synchronized double takeLongestGapMs() {
        double gapMs = longestGapNs / 1e6;
        longestGapNs = 0;
        return gapMs;
    }

    /** Stops after the current request. */
    @Override
    public void close() {
        lane.shutdownAndWait(2L * TIMEOUT_MS);
    }
}
