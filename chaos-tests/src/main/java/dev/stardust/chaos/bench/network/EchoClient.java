package dev.stardust.chaos.bench.network;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.time.Instant;
import java.util.Comparator;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BinaryOperator;

/** Exchanges single bytes with an echo server over one connection, and records the longest gap between echoes. */
final class EchoClient implements AutoCloseable {
    static final int PERIOD_MS = 2;

    private static final int TIMEOUT_MS = 30_000;
    private static final int START_MS = 120_000;

    private final Lane lane = Background.shared().lane("echo-client");
    private final AtomicReference<Gap> longest = new AtomicReference<>(Gap.NONE);
    private Socket socket;
    private int sequence;
    private volatile long lastEchoNs;
    private volatile IOException failure;

    /** The time between two echoes, and the wall clock's time of the second. */
    record Gap(double ms, Instant end) {
        private static final Gap NONE = new Gap(0, Instant.EPOCH);
    }

    private EchoClient() {}

    /** Waits until the server responds. */
    static EchoClient connect(InetSocketAddress server) {
        EchoClient client = new EchoClient();
        LocalCluster.await("the echo server at " + server + " responds", START_MS, () -> client.tryConnect(server));
        client.lastEchoNs = System.nanoTime();
        client.lane.execute(client::loop);
        return client;
    }

    private boolean tryConnect(InetSocketAddress server) {
        socket = new Socket();
        try {
            socket.setTcpNoDelay(true);
            socket.setSoTimeout(TIMEOUT_MS);
            socket.connect(server, TIMEOUT_MS);
            exchange();
            return true;
        } catch (IOException notListeningYet) {
            closeSocket();
            return false;
        }
    }

    private void exchange() throws IOException {
        int sent = sequence++ & 0xff;
        socket.getOutputStream().write(sent);
        int received = socket.getInputStream().read();
        if (received != sent) {
            throw new IOException(received < 0 ? "the server closed it" : "sent " + sent + ", received " + received);
        }
    }

    private void loop() {
        try {
            while (!socket.isClosed()) {
                exchange();
                long nowNs = System.nanoTime();
                longest.accumulateAndGet(
                        new Gap((nowNs - lastEchoNs) / 1e6, Instant.now()),
                        BinaryOperator.maxBy(Comparator.comparingDouble(Gap::ms)));
                lastEchoNs = nowNs;
                LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(PERIOD_MS));
            }
        } catch (IOException e) {
            failure = e;
        }
    }

    /**
     * Waits for the first echo after {@code waitMs}, so that an open gap counts in full. Returns the longest gap since
     * the previous call.
     *
     * @throws IOException if the connection broke
     */
    Gap takeLongestGap(int waitMs) throws IOException {
        long endNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(waitMs);
        LocalCluster.await("an echo arrives", START_MS, () -> failure != null || lastEchoNs - endNs > 0);
        if (failure != null) {
            throw new IOException("the connection to the migrating VM broke: " + failure.getMessage(), failure);
        }
        return longest.getAndSet(Gap.NONE);
    }

    private void closeSocket() {
        try {
            socket.close();
        } catch (IOException e) {
            failure = e;
        }
    }

    @Override
    public void close() {
        closeSocket();
        lane.shutdownAndWait(TIMEOUT_MS);
    }
}
