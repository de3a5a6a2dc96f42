package dev.stardust.chaos.bench;

import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.SplittableRandom;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Stores and verifies numbered items with random values in a memcached on a loopback port. */
public record MemcachedClient(int port, int items) {
    static final int VALUE_BYTES = 1000;

    private static final int TIMEOUT_MS = 120_000;

    /** NAT accepts a connection before the guest does, and may then wait seconds to retransmit. */
    private static final int PROBE_TIMEOUT_MS = 200;

    private static final int BUFFER_BYTES = 1 << 18;
    private static final int KEYS_PER_GET = 1000;

    /** Returns when the server responds to a request for the first item. */
    public void awaitServing() {
        MemoryExamples.await("memcached responds", () -> {
            try (Socket socket = connect(PROBE_TIMEOUT_MS)) {
                socket.getOutputStream().write(ascii("get 0\r\n"));
                return socket.getInputStream().read() >= 0;
            } catch (IOException notListening) {
                return false;
            }
        });
    }

    /** Stores all items in one pipeline, and waits only for the last response. */
    public void fill() {
        try (Socket socket = connect(TIMEOUT_MS)) {
            OutputStream out = new BufferedOutputStream(socket.getOutputStream(), BUFFER_BYTES);
            for (int key = 0; key < items; key++) {
                out.write(ascii("set " + key + " 0 0 " + VALUE_BYTES + (key < items - 1 ? " noreply" : "") + "\r\n"));
                out.write(value(key));
                out.write(ascii("\r\n"));
            }
            out.flush();
            String response = line(socket.getInputStream());
            if (!response.equals("STORED")) {
                throw new IOException("memcached refused an item: " + response);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns the number of items that have their original value. */
    public int countIntact() throws IOException {
        int intact = 0;
        try (Socket socket = connect(TIMEOUT_MS)) {
            InputStream in = new BufferedInputStream(socket.getInputStream(), BUFFER_BYTES);
            for (int first = 0; first < items; first += KEYS_PER_GET) {
                socket.getOutputStream()
                        .write(ascii(IntStream.range(first, Math.min(items, first + KEYS_PER_GET))
                                .mapToObj(Integer::toString)
                                .collect(Collectors.joining(" ", "get ", "\r\n"))));
                for (String header = line(in); header.startsWith("VALUE "); header = line(in)) {
                    String[] fields = header.split(" ", -1);
                    byte[] found = in.readNBytes(Integer.parseInt(fields[3]));
                    intact += Arrays.equals(found, value(Integer.parseInt(fields[1]))) ? 1 : 0;
                    line(in);
                }
            }
        }
        return intact;
    }

    private Socket connect(int timeoutMs) throws IOException {
        Socket socket = new Socket(InetAddress.getLoopbackAddress(), port);
        socket.setSoTimeout(timeoutMs);
        socket.setTcpNoDelay(true);
        return socket;
    }

    private static byte[] value(int key) {
        byte[] value = new byte[VALUE_BYTES];
        new SplittableRandom(key).nextBytes(value);
        return value;
    }

    private static String line(InputStream in) throws IOException {
        StringBuilder line = new StringBuilder();
        for (int next = in.read(); next != '\n'; next = in.read()) {
            if (next < 0) {
                throw new EOFException("memcached closed the connection");
            }
            line.append((char) next);
        }
        return line.toString().strip();
    }

    private static byte[] ascii(String text) {
        return text.getBytes(StandardCharsets.US_ASCII);
    }
}
