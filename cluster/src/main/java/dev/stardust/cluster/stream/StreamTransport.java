package dev.stardust.cluster.stream;

import dev.stardust.cluster.security.FrameSeal;
import dev.stardust.cluster.stream.StreamException.Reason;
import io.aeron.Aeron;
import io.aeron.ChannelUriStringBuilder;
import io.aeron.exceptions.AeronException;
import io.aeron.exceptions.RegistrationException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.LongConsumer;
import java.util.regex.Pattern;
import org.agrona.concurrent.IdleStrategy;
import org.agrona.concurrent.SleepingMillisIdleStrategy;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A process's connection to its host's Aeron media driver, used to open stream receivers and senders. The node and each
 * worker have their own. Opening and closing are thread-safe and wait for the driver, usually for a millisecond.
 */
public final class StreamTransport implements AutoCloseable {
    /**
     * Suits loopback. In a session, this value means the sender driver's own size for other hosts: see {@link
     * DatagramSize}.
     */
    public static final int DEFAULT_MTU_BYTES = 8192;

    private static final Logger LOG = LoggerFactory.getLogger(StreamTransport.class);

    /** The disk space that five streams need with the default term buffers, which a host that is low on space gets. */
    private static final long AMPLE_BYTES = 16 << 20;

    /**
     * The term buffers of a stream to a host that may be distant. A window is at most half a term, and a stream maps
     * three terms on each host. A window of 8 MiB fills 1 Gbit/s at a round trip of 50 ms.
     */
    private static final int DISTANT_TERM_BYTES = 16 << 20;

    /**
     * The same for a nearby host, which saves page faults, and for long-lived streams, of which a node has two for each
     * other host.
     */
    private static final int NEARBY_TERM_BYTES = 4 << 20;

    /** How far a sender may be ahead of the link. More would only delay its view of the link's speed. */
    private static final int UNSENT_BYTES = 1 << 20;

    private static final Pattern LOOPBACK = Pattern.compile("(127\\.[0-9.]+|localhost|\\[[0:]+1]):[0-9]+");

    private static final int BRIEF_SHARE = 5;

    private final SecureRandom random = new SecureRandom();
    private final Path aeronFolder;
    private final String endpoint;
    private final IdleStrategy idle;
    private final LongConsumer wakeDriver;
    private final LongConsumer onConnect;
    private Aeron aeron;
    private SharedLimits limits;
    private boolean closed;
    private volatile boolean seals;
    private volatile boolean reserves;

    private StreamTransport(Path aeronFolder, String endpoint, long restMs) {
        this(aeronFolder, endpoint, new SleepingMillisIdleStrategy(restMs), ms -> {}, id -> {});
    }

    /**
     * @param wakeDriver makes the driver poll for the given number of milliseconds
     * @param onConnect gets the client id of each connection to the driver
     */
    StreamTransport(
            Path aeronFolder, String endpoint, IdleStrategy idle, LongConsumer wakeDriver, LongConsumer onConnect) {
        this.idle = idle;
        this.wakeDriver = wakeDriver;
        this.onConnect = onConnect;
        this.aeronFolder = aeronFolder;
        this.endpoint = endpoint;
        connect();
    }

    /**
     * Connects to a running media driver.
     *
     * @param aeronFolder the driver's directory
     * @param endpoint this host's UDP {@code HOST:PORT}, which other hosts send to
     * @throws StreamException DRIVER if there is no driver
     */
    public static StreamTransport connect(Path aeronFolder, String endpoint) {
        return new StreamTransport(aeronFolder, endpoint, StreamIdle.REST_MS);
    }

    /** Like {@link #connect}, for short-lived use. It notices senders sooner, but uses more CPU while idle. */
    public static StreamTransport connectBriefly(Path aeronFolder, String endpoint) {
        return new StreamTransport(aeronFolder, endpoint, Math.max(1, StreamIdle.REST_MS / BRIEF_SHARE));
    }

    private void connect() {
        aeron = client(aeronFolder);
        onConnect.accept(aeron.clientId());
        try {
            limits = SharedLimits.open(aeronFolder);
        } catch (IOException e) {
            aeron.close();
            throw new StreamException(Reason.DRIVER, "cannot read the stream limits in " + aeronFolder, e);
        }
    }

    private Aeron client(Path aeronFolder) {
        if (!Files.isDirectory(aeronFolder)) {
            throw new StreamException(
                    Reason.DRIVER,
                    "no media driver in " + aeronFolder
                            + ": check that the node is running and that this process can read the directory");
        }
        try {
            return Aeron.connect(new Aeron.Context()
                    .aeronDirectoryName(aeronFolder.toString())
                    .driverTimeoutMs(AeronDriver.TIMEOUT_MS)
                    .idleStrategy(idle)
                    .awaitingIdleStrategy(StreamIdle.napping(1))
                    .errorHandler(e -> LOG.warn("stream transport: {}", e.toString()))
                    .subscriberErrorHandler(e -> LOG.warn("stream receiver: {}", e.toString())));
        } catch (AeronException e) {
            throw new StreamException(Reason.DRIVER, "the media driver in " + aeronFolder + " does not respond", e);
        }
    }

    /**
     * Runs an action on the driver connection. Reconnects if the driver was restarted, or dropped this client after a
     * long pause. Streams that were opened earlier are then broken.
     */
    private synchronized <T> T withDriver(Function<Aeron, T> action) {
        if (closed) {
            throw new StreamException(Reason.CLOSED, "stream transport is closed");
        }
        wakeDriver.accept(StreamActivity.AFTER_OPENING_MS);
        if (!aeron.isClosed()) {
            try {
                return action.apply(aeron);
            } catch (RegistrationException e) {
                throw e;
            } catch (AeronException e) {
                LOG.info("reconnecting to the media driver: {}", e.toString());
                aeron.close();
            }
        }
        connect();
        return action.apply(aeron);
    }

    /**
     * Makes new streams allocate their disk space up front, because writing to a sparse file on a full disk crashes the
     * driver. Meant for long-lived streams. Workers cannot use it, because they may not query free disk space.
     */
    public StreamTransport reserving() {
        reserves = true;
        return this;
    }

    /** Stays sparse on a nearly full disk, so that the remaining space is enough to migrate VMs away. */
    private boolean isSparse() {
        return !reserves || aeronFolder.toFile().getUsableSpace() < AMPLE_BYTES;
    }

    /** Sets whether new incoming streams are encrypted. Their sessions must then be sent over TLS. */
    public StreamTransport sealing(boolean on) {
        seals = on;
        return this;
    }

    /** Returns the bandwidth budget of the driver that is connected now. */
    public synchronized BandwidthBudget budget() {
        return limits.budget();
    }

    /** Opens the receiving end of a new stream, with the default MTU. */
    public StreamReceiver openReceiver() {
        return openReceiver(DEFAULT_MTU_BYTES);
    }

    /** Opens the receiving end of a new stream. Pass its session to the sender. */
    public StreamReceiver openReceiver(int mtuBytes) {
        StreamSession session = new StreamSession(
                endpoint,
                random.nextInt() & Integer.MAX_VALUE,
                random.nextInt(),
                random.nextLong(),
                mtuBytes,
                seals ? FrameSeal.newSecret(random) : null,
                allowsLargeBuffers() ? null : true);
        StreamReceiver receiver = new StreamReceiver(session);
        String channel = new ChannelUriStringBuilder()
                .media("udp")
                .endpoint(endpoint)
                .sessionId(session.sessionId())
                .sparse(isSparse())
                .rejoin(false)
                .build();
        try {
            receiver.attach(withDriver(driver -> driver.addSubscription(
                    channel, session.streamId(), receiver::onAvailable, receiver::onUnavailable)));
        } catch (AeronException | IllegalStateException e) {
            throw new StreamException(
                    Reason.DRIVER,
                    "cannot receive on UDP " + endpoint + ": check whether another program is using the port",
                    e);
        }
        return receiver;
    }

    /** Keeps the driver polling. Call it repeatedly while waiting for data. */
    public void expectData() {
        wakeDriver.accept(StreamActivity.AFTER_DATA_MS);
    }

    /** Opens the sending end; does not wait for the receiver. */
    public StreamSender openSender(StreamSession session) {
        try {
            return withDriver(driver -> new StreamSender(
                    session,
                    driver.addExclusivePublication(senderChannel(session), session.streamId()),
                    driver.countersReader(),
                    limits.budget(),
                    this::expectData));
        } catch (AeronException | IllegalStateException e) {
            throw new StreamException(Reason.DRIVER, "cannot send on " + session, e);
        }
    }

    /** Returns whether this host is low on disk space, or the session's receiver was when it opened the stream. */
    public boolean isLowOnSpace(StreamSession session) {
        return !allowsLargeBuffers() || Boolean.TRUE.equals(session.lowOnSpace());
    }

    private synchronized boolean allowsLargeBuffers() {
        return limits.allowsLargeBuffers();
    }

    private String senderChannel(StreamSession session) {
        ChannelUriStringBuilder channel = new ChannelUriStringBuilder()
                .media("udp")
                .endpoint(session.endpoint())
                .sessionId(session.sessionId())
                .sparse(isSparse())
                .mtu(session.mtuBytes() == DEFAULT_MTU_BYTES ? null : (Integer) session.mtuBytes())
                .linger(TimeUnit.SECONDS.toNanos(2));
        if (!isLowOnSpace(session) && !LOOPBACK.matcher(session.endpoint()).matches()) {
            channel.termLength(reserves || limits.isNearby(session.endpoint()) ? NEARBY_TERM_BYTES : DISTANT_TERM_BYTES)
                    .publicationWindowLength(UNSENT_BYTES);
        }
        return channel.build();
    }

    @Override
    public synchronized void close() {
        closed = true;
        aeron.close();
    }
}
