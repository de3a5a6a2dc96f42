package dev.stardust.chaos.bench.migrate;

import dev.stardust.chaos.net.NamespaceThread;
import dev.stardust.chaos.net.Network.Namespace;
import dev.stardust.chaos.net.ShapedLink;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * The guest's client. It reads documents and writes notes in both databases, and verifies them. It connects from the
 * guest's own host, so its traffic does not cross the measured link.
 */
final class DatabaseClient implements AutoCloseable {
    static final int REDIS_PORT = 6379;
    static final int POSTGRES_PORT = 5432;
    static final int STEPS_PER_SECOND = 10;

    private static final int NOTE_BYTES = 500;
    private static final int START_TIMEOUT_MS = 900_000;
    private static final int RECONNECT_TIMEOUT_MS = 120_000;
    private static final int LOGIN_TIMEOUT_MS = 15_000;
    private static final int RESPONSE_TIMEOUT_MS = 300_000;

    private static final String REDIS_NOTES = "local notes = {} for n = 1, ARGV[1] do"
            + " notes[n] = redis.call('get', 'note:' .. n) or '' end return redis.sha1hex(table.concat(notes))";
    private static final String POSTGRES_NOTES =
            "select md5(coalesce(string_agg(body, '' order by id), '')) from notes";
    private static final String VERIFY_DOCUMENTS = "create temporary table output (line text) on commit drop;"
            + " copy output from program '" + GuestImage.VERIFY_COMMAND + " 2>&1 || echo failed';"
            + " select string_agg(line, '; ') from output";

    private final List<Namespace> hosts;
    private final String notes;
    private final List<Socket> sockets = new CopyOnWriteArrayList<>();
    private final int redisDocuments;
    private final int postgresDocuments;
    private RedisClient redis;
    private PostgresClient postgres;
    private int host;
    private FutureTask<Void> load;
    private volatile boolean stopping;

    /** The number of notes that both databases have acknowledged. */
    private final AtomicInteger steps = new AtomicInteger();

    /** Waits until a new guest on either end of the link has loaded its data. */
    DatabaseClient(ShapedLink link, GuestImage image) throws IOException {
        hosts = List.of(link.first(), link.second());
        notes = image.notes();
        connect(START_TIMEOUT_MS);
        redisDocuments = Integer.parseInt(redis.call("dbsize"));
        postgresDocuments = Integer.parseInt(postgres.query("select max(id) from documents"));
        System.out.println("The guest has loaded " + (redisDocuments + postgresDocuments) + " documents");
    }

    /** Starts to send requests in the background. */
    void startLoad() {
        stopping = false;
        load = NamespaceThread.start(hosts.get(host), () -> {
            while (!stopping) {
                long startNs = System.nanoTime();
                try {
                    step(steps.get() + 1);
                    steps.incrementAndGet();
                } catch (IOException e) {
                    // A migration breaks connections through NAT. A step may be repeated.
                    connect(RECONNECT_TIMEOUT_MS);
                }
                TimeUnit.NANOSECONDS.sleep(
                        startNs + TimeUnit.SECONDS.toNanos(1) / STEPS_PER_SECOND - System.nanoTime());
            }
            return null;
        });
    }

    private void step(int step) throws IOException {
        Random random = new Random(step);
        redis.call("get", "document:" + (1 + random.nextInt(redisDocuments)));
        redis.call("set", "note:" + step, note(2 * step));
        postgres.query(String.format(
                Locale.ROOT,
                "update documents set revision = %d where id = %d returning body;"
                        + " insert into notes values (%1$d, '%s') on conflict do nothing",
                step,
                1 + random.nextInt(postgresDocuments),
                note(2 * step + 1).replace("'", "''")));
    }

    private String note(int number) {
        int start = number % (notes.length() / NOTE_BYTES) * NOTE_BYTES;
        return notes.substring(start, start + NOTE_BYTES);
    }

    int steps() {
        return steps.get();
    }

    /** Stops the load, once the guest has completed another step on its current host. */
    void stopLoad() throws IOException {
        // The step in progress may have been served by the previous host.
        int wanted = steps() + 2;
        LocalCluster.await(
                "the guest serves its client", RESPONSE_TIMEOUT_MS, () -> steps() >= wanted || load.isDone());
        stopping = true;
        result(load);
    }

    /** Fails unless the guest has all its documents and all acknowledged notes. The load must be stopped. */
    void verify() throws IOException {
        connect(RECONNECT_TIMEOUT_MS);
        expect("the documents", "intact", postgres.query(VERIFY_DOCUMENTS));
        expect(
                "the notes in Redis",
                digest("SHA-1", 0),
                redis.call("eval", REDIS_NOTES, "0", Integer.toString(steps())));
        expect("the notes in PostgreSQL", digest("MD5", 1), postgres.query(POSTGRES_NOTES + " where id <= " + steps()));
    }

    private String digest(String algorithm, int offset) {
        try {
            MessageDigest digest = MessageDigest.getInstance(algorithm);
            for (int step = 1; step <= steps(); step++) {
                digest.update(note(2 * step + offset).getBytes(StandardCharsets.US_ASCII));
            }
            return HexFormat.of().formatHex(digest.digest());
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("every JDK has " + algorithm, e);
        }
    }

    private static void expect(String data, String expected, String found) throws IOException {
        if (!expected.equals(found)) {
            throw new IOException("verifying " + data + " failed: expected '" + expected + "', found '" + found + "'");
        }
    }

    /** Returns the guest's memory that is not free, including its page cache. The load must be stopped. */
    long usedMemoryMib() throws IOException {
        return Long.parseLong(postgres.query("select (substring(m from 'MemTotal: *(\\d+)')::int"
                + " - substring(m from 'MemFree: *(\\d+)')::int) / 1024 from pg_read_file('/proc/meminfo') m"));
    }

    /** Tries both hosts in turn. */
    private void connect(int timeoutMs) {
        LocalCluster.await("the guest's databases accept connections", timeoutMs, () -> {
            try {
                disconnect();
                postgres = new PostgresClient(open(POSTGRES_PORT));
                redis = new RedisClient(open(REDIS_PORT));
                for (Socket socket : sockets) {
                    socket.setSoTimeout(RESPONSE_TIMEOUT_MS);
                }
                return true;
            } catch (IOException e) {
                host = 1 - host;
                throw new UncheckedIOException(e);
            }
        });
    }

    private Socket open(int port) throws IOException {
        Socket socket = result(
                NamespaceThread.start(hosts.get(host), () -> new Socket(InetAddress.getLoopbackAddress(), port)));
        sockets.add(socket);
        socket.setTcpNoDelay(true);
        socket.setSoTimeout(LOGIN_TIMEOUT_MS);
        return socket;
    }

    private static <T> T result(FutureTask<T> task) throws IOException {
        try {
            return task.get();
        } catch (ExecutionException e) {
            throw new IOException("the client failed: " + e.getCause().getMessage(), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted while waiting for the client", e);
        }
    }

    private void disconnect() throws IOException {
        for (Socket socket : sockets) {
            socket.close();
        }
        sockets.clear();
    }

    @Override
    public void close() throws IOException {
        stopping = true;
        if (load != null) {
            load.cancel(true);
        }
        disconnect();
    }
}
