package dev.stardust.chunk.registry;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** An HTTP proxy on loopback for which every host name means 127.0.0.1. */
final class MockProxy implements AutoCloseable {
    /** The request lines, each with its {@code Proxy-Authorization}. */
    final List<String> requests = new CopyOnWriteArrayList<>();

    /** The {@code Proxy-Authorization} that it requires, or null. */
    volatile String required;

    /** The statuses with which it answers the next requests in the server's place. */
    final Queue<Integer> failures = new ConcurrentLinkedQueue<>();

    private final ServerSocket server = new ServerSocket(0, 0, InetAddress.getLoopbackAddress());
    private final List<Socket> sockets = new CopyOnWriteArrayList<>();
    private final ExecutorService threads = Executors.newCachedThreadPool();

    MockProxy() throws IOException {
        inBackground(() -> {
            while (true) {
                Socket client = server.accept();
                sockets.add(client);
                inBackground(() -> serve(client));
            }
        });
    }

    String address() {
        return "127.0.0.1:" + server.getLocalPort();
    }

    private interface Work {
        void run() throws IOException;
    }

    private void inBackground(Work work) {
        threads.execute(() -> {
            try {
                work.run();
            } catch (IOException e) {
                // One end closed its connection.
            }
        });
    }

    private void serve(Socket client) throws IOException {
        try (client) {
            String head = head(client.getInputStream());
            String[] line = head.split(" ", 3);
            String shown = head.replaceFirst("(?is).*Proxy-Authorization: ([^\r]*).*|.*", "$1");
            requests.add(line[0] + " " + line[1] + " " + shown);
            if (required != null && !required.equals(shown)) {
                write(
                        client,
                        "HTTP/1.1 407 Denied\r\nProxy-Authenticate: Basic realm=\"proxy\"\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
                return;
            }
            Integer failure = failures.poll();
            if (failure != null) {
                write(client, "HTTP/1.1 " + failure + " Failed\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
                return;
            }
            boolean tunnel = line[0].equals("CONNECT");
            URI target = URI.create(tunnel ? "//" + line[1] : line[1]);
            try (Socket origin = new Socket(InetAddress.getLoopbackAddress(), target.getPort())) {
                if (tunnel) {
                    write(client, "HTTP/1.1 200 OK\r\n\r\n");
                } else {
                    write(
                            origin,
                            head.replaceFirst("http://[^/]*", "")
                                    .replaceAll("(?im)^(Proxy-|Connection).*\r\n", "")
                                    .replaceFirst("\r\n", "\r\nConnection: close\r\n"));
                }
                inBackground(() -> client.getInputStream().transferTo(origin.getOutputStream()));
                if (!tunnel) {
                    write(client, head(origin.getInputStream()).replaceFirst("\r\n", "\r\nConnection: close\r\n"));
                }
                origin.getInputStream().transferTo(client.getOutputStream());
            }
        }
    }

    private static String head(InputStream in) throws IOException {
        StringBuilder head = new StringBuilder();
        while (head.indexOf("\r\n\r\n") < 0) {
            int next = in.read();
            if (next < 0) {
                throw new IOException("closed");
            }
            head.append((char) next);
        }
        return head.toString();
    }

    private static void write(Socket to, String text) throws IOException {
        to.getOutputStream().write(text.getBytes(StandardCharsets.ISO_8859_1));
    }

    @Override
    public void close() throws IOException {
        server.close();
        for (Socket socket : sockets) {
            socket.close();
        }
        threads.shutdownNow();
    }
}
