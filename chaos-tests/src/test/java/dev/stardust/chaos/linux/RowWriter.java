package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chaos.Operator;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;

/** Clients that send numbered rows, and expect each row back once it is stored. They never retry. */
final class RowWriter implements AutoCloseable {
    private static final int MAX_ROWS = 20_000;

    private static final AtomicInteger LAST_ROW = new AtomicInteger();

    private final Set<String> acknowledged = ConcurrentHashMap.newKeySet();
    private final List<FutureTask<Void>> clients = new ArrayList<>();
    private volatile boolean stopped;

    /**
     * Starts a client.
     *
     * @param rows the number of rows on each connection
     * @param pauseMs the time for which the connection is idle before each row
     */
    RowWriter start(String address, int port, int rows, long pauseMs) {
        FutureTask<Void> client = new FutureTask<>(() -> {
            while (isWriting()) {
                write(new InetSocketAddress(address, port), rows, pauseMs);
            }
            return null;
        });
        clients.add(client);
        Thread thread = new Thread(client, "rows-" + port);
        thread.setDaemon(true);
        thread.start();
        return this;
    }

    private boolean isWriting() {
        return !stopped && acknowledged.size() < MAX_ROWS;
    }

    private void write(InetSocketAddress server, int rows, long pauseMs) throws IOException, InterruptedException {
        try (Socket socket = new Socket()) {
            socket.connect(server, Operator.LIMIT_MS);
            socket.setSoTimeout(Operator.LIMIT_MS);
            BufferedReader in =
                    new BufferedReader(new InputStreamReader(socket.getInputStream(), StandardCharsets.US_ASCII));
            for (int i = 0; i < rows && isWriting(); i++) {
                Thread.sleep(pauseMs);
                String row = "row-" + LAST_ROW.incrementAndGet();
                socket.getOutputStream().write((row + "\n").getBytes(StandardCharsets.US_ASCII));
                assertEquals(row, in.readLine(), "the response of " + server);
                acknowledged.add(row);
            }
        }
    }

    /** Fails if a client has failed during that step, or if no more rows are stored after it. */
    void assertUnharmedBy(String step) throws InterruptedException {
        int before = acknowledged.size();
        eventually(
                "rows are stored after " + step,
                () -> acknowledged.size() > before + 2 || clients.stream().anyMatch(FutureTask::isDone));
        for (FutureTask<Void> client : clients) {
            if (client.isDone()) {
                join(client, step);
            }
        }
    }

    /** Stops the clients, and returns the acknowledged rows. */
    Set<String> finish() throws InterruptedException {
        stopped = true;
        for (FutureTask<Void> client : clients) {
            join(client, "the last step");
        }
        return acknowledged;
    }

    private static void join(FutureTask<Void> client, String step) throws InterruptedException {
        try {
            client.get();
        } catch (ExecutionException e) {
            throw new AssertionError("a request failed during " + step, e);
        }
    }

    @Override
    public void close() {
        stopped = true;
    }
}
