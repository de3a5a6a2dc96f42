package dev.stardust.ops.cli.cluster;

import dev.stardust.ops.apiclient.SocketOwners;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Set;

/**
 * Passes a secret link to one user's browser. All users can read a browser's arguments, and a sandboxed browser cannot
 * read a private file, so the browser gets a public address that redirects only the connections of that user.
 */
final class PrivateRedirect implements AutoCloseable {
    private static final int REQUEST_TIMEOUT_MS = 2_000;
    private static final int MAX_REQUEST_BYTES = 64 << 10;
    private static final int END_OF_HEADERS = 0x0d0a0d0a;

    private final ServerSocket listener = new ServerSocket(0, 0, InetAddress.getByAddress(new byte[] {127, 0, 0, 1}));
    private final String link;
    private final long user;

    PrivateRedirect(String link, long user) throws IOException {
        this.link = link;
        this.user = user;
    }

    String address() {
        return "http://127.0.0.1:" + listener.getLocalPort() + "/";
    }

    /** Returns whether the user's browser has fetched the link in time. */
    boolean serve(Duration limit) throws IOException {
        long deadline = System.nanoTime() + limit.toNanos();
        for (long leftMs = limit.toMillis(); leftMs > 0; leftMs = (deadline - System.nanoTime()) / 1_000_000) {
            listener.setSoTimeout((int) leftMs);
            try (Socket browser = listener.accept()) {
                if (SocketOwners.find(browser.getPort(), browser.getLocalPort()).equals(Set.of(user))
                        && readRequest(browser)) {
                    browser.getOutputStream()
                            .write(("HTTP/1.1 303 See Other\r\nLocation: " + link
                                            + "\r\nCache-Control: no-store\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
                                    .getBytes(StandardCharsets.UTF_8));
                    return true;
                }
            } catch (SocketTimeoutException e) {
                // The time is up, or the browser has opened a spare connection.
            }
        }
        return false;
    }

    /** A socket that is closed with unread data resets the connection, which may discard the response. */
    private static boolean readRequest(Socket browser) throws IOException {
        browser.setSoTimeout(REQUEST_TIMEOUT_MS);
        int last = 0;
        for (int count = 0; count < MAX_REQUEST_BYTES && last != END_OF_HEADERS; count++) {
            int next = browser.getInputStream().read();
            if (next < 0) {
                return false;
            }
            last = (last << Byte.SIZE) | next;
        }
        return last == END_OF_HEADERS;
    }

    @Override
    public void close() throws IOException {
        listener.close();
    }
}
