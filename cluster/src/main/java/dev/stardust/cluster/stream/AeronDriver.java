package dev.stardust.cluster.stream;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.stream.StreamException.Reason;
import io.aeron.CommonContext;
import io.aeron.driver.MediaDriver;
import io.aeron.driver.StaticDelayGenerator;
import io.aeron.driver.ThreadingMode;
import io.aeron.driver.media.UdpChannel;
import io.aeron.exceptions.AeronEvent;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.StandardSocketOptions;
import java.nio.channels.DatagramChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the Aeron media driver, which moves bulk data over UDP, inside the node process. It uses one main thread and a
 * helper. Both poll often only while streams are in use ({@link StreamActivity}).
 *
 * <p>Its files are sparse ({@link StreamTransport#reserving}) and are in the node's data directory, because {@code
 * /dev/shm} is small in containers. The driver's directory is emptied at start and deleted on close; the caller holds
 * the data directory's lock, so old content is stale. Clients of an earlier driver notice within {@value #TIMEOUT_MS}
 * ms. A driver that has crashed on a full disk restarts once there is free space.
 */
public final class AeronDriver implements AutoCloseable {
    static final long TIMEOUT_MS = 10_000;

    private static final Logger LOG = LoggerFactory.getLogger(AeronDriver.class);

    /** The default, for loopback. */
    static final int TERM_BYTES = 1 << 20;

    /** With less free disk space, new streams get the default term buffers. */
    private static final long LARGE_BUFFERS_FREE_BYTES = 1L << 30;

    /** A crashed driver restarts only with this much free disk space, because it would otherwise crash again. */
    private static final long RESTART_FREE_BYTES = 32 << 20;

    private static final long SPACE_CHECK_MS = 5_000;

    /** How often the gaps of a stream are checked for due NAKs. Aeron's default of 0.1 ms keeps the driver spinning. */
    private static final long NAK_CHECK_NS = TimeUnit.MILLISECONDS.toNanos(1);

    /**
     * Holds 8,192 counters, of which a stream needs about ten. Aeron allocates five times this size on disk, and its
     * default is 8 MiB.
     */
    private static final int COUNTER_BYTES = 1 << 20;

    static final int WANTED_SOCKET_BYTES = 2 << 20;

    private final Function<IncomingFlows, MediaDriver.Context> settings;
    private final Path directory;
    private final DriverIdleStrategy idle;

    private final SharedLimits limits;
    private final StreamActivity activity;
    private final DriverClients clients;
    private final Lane clock = Background.shared().lane("stream-space");

    // Guarded by this.
    private RunningDriver driver;
    private boolean closed;

    private AeronDriver(
            Function<IncomingFlows, MediaDriver.Context> settings,
            RunningDriver driver,
            Path directory,
            DriverIdleStrategy idle,
            SharedLimits limits,
            StreamActivity activity,
            DriverClients clients) {
        this.activity = activity;
        this.clients = clients;
        this.limits = limits;
        this.idle = idle;
        this.settings = settings;
        this.driver = driver;
        this.directory = directory;
        checkSpace();
        clock.every(SPACE_CHECK_MS, "checking the free space for streams", this::checkSpace);
        clock.every(SPACE_CHECK_MS, "restarting the media driver", this::restartIfCrashed);
    }

    /** Clients reconnect by themselves, and the host's limits stay in force. */
    synchronized void restartIfCrashed() {
        if (closed
                || !driver.hasCrashed()
                || directory.toAbsolutePath().getParent().toFile().getUsableSpace() < RESTART_FREE_BYTES) {
            return;
        }
        try {
            SharedLimits.moveOut(directory);
            clients.watch(null);
            driver.close();
            driver = new RunningDriver(settings.apply(new IncomingFlows()));
            clients.watch(driver.counters());
            SharedLimits.moveBack(directory);
            LOG.info("the media driver has restarted");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void checkSpace() {
        limits.allowLargeBuffers(directory.toFile().getUsableSpace() >= LARGE_BUFFERS_FREE_BYTES);
    }

    /** Starts a driver for loopback traffic only. */
    public static AeronDriver start(Path directory) {
        return start(directory, StreamTransport.DEFAULT_MTU_BYTES);
    }

    /**
     * Starts a driver in this directory, which is created if necessary.
     *
     * @param datagramBytes the largest datagram payload to send: see {@link DatagramSize}
     */
    public static AeronDriver start(Path directory, int datagramBytes) {
        return start(directory, datagramBytes, SocketOptions.NONE);
    }

    /** Starts a driver that batches datagrams into one system call where the socket options allow it. */
    public static AeronDriver start(Path directory, int datagramBytes, SocketOptions options) {
        return start(directory, datagramBytes, options, new StreamActivity(System::nanoTime));
    }

    static AeronDriver start(Path directory, int datagramBytes, SocketOptions options, StreamActivity activity) {
        try {
            Files.createDirectories(directory.toAbsolutePath().getParent());
            int receiveBytes = receiveBufferBytes();
            DriverClients clients = new DriverClients();
            HelperIdleStrategy helper = new HelperIdleStrategy(activity);
            DriverIdleStrategy idle = new DriverIdleStrategy(activity, clients::needPolling, helper::wake);
            // The launch empties the directory, so the file is created afterwards.
            AtomicReference<SharedLimits> limits = new AtomicReference<>();
            int sendBytes = sendBufferBytes();
            Function<IncomingFlows, MediaDriver.Context> settings = flows -> new MediaDriver.Context()
                    .aeronDirectoryName(directory.toAbsolutePath().toString())
                    .dirDeleteOnStart(true)
                    .dirDeleteOnShutdown(true)
                    .threadingMode(ThreadingMode.SHARED)
                    .sharedIdleStrategy(idle)
                    .publicationTermBufferLength(TERM_BYTES)
                    .ipcTermBufferLength(TERM_BYTES)
                    .asyncExecutorIdleStrategy(helper)
                    .termBufferSparseFile(true)
                    .counterValuesBufferLength(COUNTER_BYTES)
                    .mtuLength(datagramBytes)
                    .sendChannelEndpointSupplier(
                            (channel, status, context) -> new BatchingSender(channel, status, context, options))
                    .receiveChannelEndpointSupplier((channel, dispatcher, status, context) ->
                            new CoalescingReceiver(channel, dispatcher, status, context, options, flows))
                    .congestControlSupplier(flows)
                    .unicastFlowControlSupplier((channel, streamId, registrationId) ->
                            new OutgoingFlow(nearby -> recordNearby(limits.get(), channel, nearby)))
                    .unicastFeedbackDelayGenerator(new StaticDelayGenerator(0, NAK_CHECK_NS))
                    .socketRcvbufLength(receiveBytes)
                    .socketSndbufLength(sendBytes)
                    .initialWindowLength(Math.min(receiveBytes / 2, TERM_BYTES / 2))
                    .driverTimeoutMs(TIMEOUT_MS)
                    .clientLivenessTimeoutNs(TimeUnit.MILLISECONDS.toNanos(TIMEOUT_MS))
                    .publicationUnblockTimeoutNs(TimeUnit.MILLISECONDS.toNanos(TIMEOUT_MS + 5_000))
                    .errorHandler(AeronDriver::log);
            RunningDriver driver = new RunningDriver(settings.apply(new IncomingFlows()));
            try {
                limits.set(SharedLimits.create(directory));
                clients.watch(driver.counters());
                return new AeronDriver(settings, driver, directory, idle, limits.get(), activity, clients);
            } catch (IOException e) {
                driver.close();
                throw e;
            }
        } catch (IOException | RuntimeException e) {
            throw new StreamException(Reason.DRIVER, "cannot start the Aeron media driver in " + directory, e);
        }
    }

    private static void recordNearby(SharedLimits limits, UdpChannel channel, boolean nearby) {
        String endpoint = channel.channelUri().get(CommonContext.ENDPOINT_PARAM_NAME);
        if (limits != null && endpoint != null) {
            limits.setNearby(endpoint, nearby);
        }
    }

    /** An AeronEvent is normal when streams and clients go away, and their owners report that. */
    private static void log(Throwable e) {
        if (e instanceof AeronEvent) {
            LOG.debug("media driver: {}", e.toString());
        } else {
            LOG.warn("media driver: {}", e.toString());
        }
    }

    /**
     * Connects the node's long-lived transport, which wakes this driver when it has work. Any further connection keeps
     * the driver polling.
     */
    public StreamTransport connect(String endpoint) {
        return new StreamTransport(
                directory, endpoint, new HelperIdleStrategy(activity), activity::expect, clients::setWakingClient);
    }

    /** Wakes the driver, so that a stream that is about to be opened opens faster. */
    public void expectStream() {
        idle.expectWork();
    }

    /** Returns the host's bandwidth budget, which has no limit at first. */
    public BandwidthBudget budget() {
        return limits.budget();
    }

    /** Returns the directory that clients connect to. */
    public Path directory() {
        return directory;
    }

    @Override
    public synchronized void close() {
        closed = true;
        clock.shutdownNow();
        driver.close();
    }

    /** Returns the size that the kernel grants (net.core.rmem_max). The driver fails if it asks for more. */
    private static int receiveBufferBytes() throws IOException {
        try (DatagramChannel probe = DatagramChannel.open()) {
            probe.setOption(StandardSocketOptions.SO_RCVBUF, WANTED_SOCKET_BYTES);
            return Math.min(WANTED_SOCKET_BYTES, probe.getOption(StandardSocketOptions.SO_RCVBUF));
        }
    }

    private static int sendBufferBytes() throws IOException {
        try (DatagramChannel probe = DatagramChannel.open()) {
            probe.setOption(StandardSocketOptions.SO_SNDBUF, WANTED_SOCKET_BYTES);
            return Math.min(WANTED_SOCKET_BYTES, probe.getOption(StandardSocketOptions.SO_SNDBUF));
        }
    }
}
