package dev.stardust.chaos.s3;

import dev.stardust.cluster.background.Background;
import java.io.BufferedInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Forwards HTTP requests to a server on loopback, and injects faults. Signed headers are forwarded unchanged. Each
 * connection carries one request, whose body must have a Content-Length.
 */
public final class FaultProxy implements AutoCloseable {
    public enum Fault {
        NONE,
        /** Closes the connection without forwarding the request. */
        DOWN,
        /** Responds with 503 SlowDown. */
        THROTTLE,
        /** Holds the request until the rule gives it another fault. */
        STALL,
        /** Changes one byte in every 512 of the response's body. */
        CORRUPT,
        /** Closes the connection in the middle of the response's body. */
        TRUNCATE,
        /** Forwards the request, and discards the response. */
        LOSE_RESPONSE
    }

    private static final Pattern LENGTH = Pattern.compile("(?im)^content-length: *(\\d+)");
    private static final String SLOW_DOWN = "HTTP/1.1 503 Slow Down\r\nConnection: close\r\nContent-Length: 36\r\n\r\n"
            + "<Error><Code>SlowDown</Code></Error>";

    private final int serverPort;
    private final ServerSocket listener = new ServerSocket(0, 128, InetAddress.getLoopbackAddress());
    private final Queue<String> requests = new ConcurrentLinkedQueue<>();
    private final AtomicLong downloaded = new AtomicLong();
    private final AtomicLong uploaded = new AtomicLong();
    private volatile Function<String, Fault> rule = request -> Fault.NONE;

    public FaultProxy(int serverPort) throws IOException {
        this.serverPort = serverPort;
        spawn(this::accept);
    }

    public String endpoint() {
        return "http://127.0.0.1:" + listener.getLocalPort();
    }

    /** Applies a fault to all requests. */
    public void inject(Fault fault) {
        rule = request -> fault;
    }

    /** Chooses each request's fault from its first line, such as {@code GET /path HTTP/1.1}. */
    public void inject(Function<String, Fault> byRequest) {
        rule = byRequest;
    }

    /** Returns the first lines of all requests so far. */
    public List<String> requests() {
        return List.copyOf(requests);
    }

    /** Returns the size of all response bodies so far. */
    public long downloadedBytes() {
        return downloaded.get();
    }

    /** Returns the size of all forwarded request bodies so far. */
    public long uploadedBytes() {
        return uploaded.get();
    }

    private static void spawn(Runnable task) {
        Background.shared().run("fault-proxy", task);
    }

    private void accept() {
        try {
            while (true) {
                Socket client = listener.accept();
                spawn(() -> serve(client));
            }
        } catch (IOException e) {
            // The proxy was closed.
        }
    }

    private void serve(Socket client) {
        try (client) {
            client.setTcpNoDelay(true);
            InputStream in = new BufferedInputStream(client.getInputStream());
            String head = readHead(in);
            Matcher length = LENGTH.matcher(head);
            byte[] body = in.readNBytes(length.find() ? Integer.parseInt(length.group(1)) : 0);
            String line = head.substring(0, head.indexOf('\r'));
            requests.add(line);
            Fault fault = rule.apply(line);
            while (fault == Fault.STALL && !listener.isClosed()) {
                LockSupport.parkNanos(10_000_000);
                fault = rule.apply(line);
            }
            if (fault == Fault.THROTTLE) {
                client.getOutputStream().write(SLOW_DOWN.getBytes(StandardCharsets.ISO_8859_1));
            } else if (fault != Fault.DOWN && fault != Fault.STALL) {
                forward(head, body, fault, client.getOutputStream());
            }
        } catch (IOException e) {
            // One side closed its connection, and the other side now sees the same.
        }
    }

    private void forward(String head, byte[] body, Fault fault, OutputStream client) throws IOException {
        try (Socket server = new Socket(InetAddress.getLoopbackAddress(), serverPort)) {
            server.setTcpNoDelay(true);
            server.getOutputStream().write(head.getBytes(StandardCharsets.ISO_8859_1));
            server.getOutputStream().write(body);
            uploaded.addAndGet(body.length);
            InputStream in = new BufferedInputStream(server.getInputStream());
            String responseHead = readHead(in);
            byte[] response = in.readAllBytes();
            if (fault == Fault.LOSE_RESPONSE) {
                return;
            }
            for (int i = 0; fault == Fault.CORRUPT && i < response.length; i += 512) {
                response[i] ^= 0x55;
            }
            int length = fault == Fault.TRUNCATE ? response.length / 2 : response.length;
            downloaded.addAndGet(length);
            client.write(responseHead.getBytes(StandardCharsets.ISO_8859_1));
            client.write(response, 0, length);
        }
    }

    /** Reads the first line and the headers of a message, and turns keep-alive off in them. */
    private static String readHead(InputStream in) throws IOException {
        StringBuilder head = new StringBuilder();
        while (head.indexOf("\r\n\r\n", head.length() - 4) < 0) {
            int next = in.read();
            if (next < 0) {
                throw new EOFException();
            }
            head.append((char) next);
        }
        return head.substring(0, head.length() - 2).replaceAll("(?im)^connection:.*\r\n", "")
                + "Connection: close\r\n\r\n";
    }

    @Override
    public void close() throws IOException {
        listener.close();
    }
}
