package dev.stardust.chaos.bench;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * A client for the QEMU Machine Protocol (QMP). It runs one command at a time and records the timestamps of events. Not
 * thread-safe.
 */
public final class Qmp implements AutoCloseable {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final int ANSWER_TIMEOUT_MS = 30_000;

    private final SocketChannel channel;
    private final Selector selector;
    private final JsonLines lines = new JsonLines();
    private final Map<String, Long> eventsUs = new HashMap<>();
    private final ByteBuffer in = ByteBuffer.allocate(64 << 10);

    /** Connects to QEMU's monitor socket and negotiates capabilities. */
    public Qmp(Path socket) throws IOException {
        this.selector = Selector.open();
        try {
            this.channel = SocketChannel.open(UnixDomainSocketAddress.of(socket));
        } catch (IOException e) {
            selector.close();
            throw e;
        }
        channel.configureBlocking(false);
        channel.register(selector, SelectionKey.OP_READ);
        receive("QMP");
        execute("qmp_capabilities", Map.of());
    }

    /**
     * Runs a command and returns its {@code return} value.
     *
     * @throws IOException if QEMU rejects the command or does not respond
     */
    public JsonNode execute(String command, Map<String, Object> arguments) throws IOException {
        ByteBuffer request =
                ByteBuffer.wrap((JSON.writeValueAsString(Map.of("execute", command, "arguments", arguments)) + "\n")
                        .getBytes(java.nio.charset.StandardCharsets.UTF_8));
        while (request.hasRemaining()) {
            channel.write(request);
        }
        JsonNode answer = receive("return", "error");
        if (answer.has("error")) {
            throw new IOException("QEMU rejected the command " + command + ": "
                    + answer.path("error").path("desc").asText());
        }
        return answer.get("return");
    }

    /**
     * The wall-clock time, in microseconds, of the latest event of this type. Events are read only while waiting for a
     * response.
     */
    long timeOf(String event) throws IOException {
        if (!eventsUs.containsKey(event)) {
            throw new IOException("QEMU has not sent a " + event + " event");
        }
        return eventsUs.get(event);
    }

    /**
     * Waits for an event, unless it has already arrived.
     *
     * @param event the event's type, optionally followed by a space and its {@code status}
     * @return false after the timeout
     */
    boolean awaitEvent(String event, long timeoutMs) throws IOException {
        long endNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(timeoutMs);
        while (!eventsUs.containsKey(event)) {
            if (next(endNs) == null) {
                return false;
            }
        }
        return true;
    }

    void clearEvents() throws IOException {
        // The response follows all events that are still unread.
        execute("query-status", Map.of());
        eventsUs.clear();
    }

    private JsonNode receive(String... keys) throws IOException {
        long endNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(ANSWER_TIMEOUT_MS);
        for (JsonNode message = next(endNs); message != null; message = next(endNs)) {
            if (Stream.of(keys).anyMatch(message::has)) {
                return message;
            }
        }
        throw new IOException("QEMU did not respond within " + ANSWER_TIMEOUT_MS / 1000 + " s");
    }

    /** Returns the next message, or null at the deadline. */
    private JsonNode next(long endNs) throws IOException {
        JsonNode message = lines.poll();
        for (; message == null; message = lines.poll()) {
            long leftMs = TimeUnit.NANOSECONDS.toMillis(endNs - System.nanoTime());
            if (leftMs <= 0) {
                return null;
            }
            selector.select(leftMs);
            selector.selectedKeys().clear();
            in.clear();
            if (channel.read(in) < 0) {
                throw new IOException("QEMU has exited and closed its monitor connection");
            }
            lines.accept(in.flip());
        }
        if (message.has("event")) {
            JsonNode time = message.path("timestamp");
            long us = TimeUnit.SECONDS.toMicros(time.path("seconds").asLong())
                    + time.path("microseconds").asLong();
            String event = message.path("event").asText();
            eventsUs.put(event, us);
            if (message.path("data").has("status")) {
                eventsUs.put(event + " " + message.path("data").path("status").asText(), us);
            }
        }
        return message;
    }

    @Override
    public void close() throws IOException {
        channel.close();
        selector.close();
    }
}
