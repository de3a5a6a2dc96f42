package dev.stardust.cluster.stream;

import dev.stardust.cluster.stream.StreamException.Reason;
import io.aeron.driver.MediaDriver;
import io.aeron.driver.ThreadingMode;
import io.aeron.driver.reports.LossReportUtil;
import io.aeron.exceptions.AeronEvent;
import java.io.IOException;
import java.net.StandardSocketOptions;
import java.nio.channels.DatagramChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The media driver of a node, in its process: one thread, which naps for up to 2 ms at a time when there is nothing to
 * do and rests when that lasts ({@link RestingIdle}), and a helper.
 *
 * <p>Its files are sparse ({@link StreamTransport#reserving}) and lie in a folder of the node's data, not in {@code /dev/shm}, which is small in
 * containers. The folder is emptied at start and deleted on close: the caller holds the lock on the data folder, so
 * what is there is stale. Clients of an earlier driver notice within {@value #TIMEOUT_MS} ms.
 */
public final class AeronDriver implements AutoCloseable {
    static final long TIMEOUT_MS = 10_000;

    private static final Logger LOG = LoggerFactory.getLogger(AeronDriver.class);

    private static final int TERM_BYTES = 1 << 20;
    private static final int WANTED_SOCKET_BYTES = 2 << 20;

    private final MediaDriver driver;
    private final Path folder;
    private final RestingIdle idle;

    private AeronDriver(MediaDriver driver, Path folder, RestingIdle idle) {
        this.idle = idle;
        this.driver = driver;
        this.folder = folder;
    }

    /** Starts a driver for this host alone. */
    public static AeronDriver start(Path folder) {
        return start(folder, StreamTransport.DEFAULT_MTU_BYTES);
    }

    /**
     * Starts a driver with this folder, which is made if need be.
     *
     * @param datagramBytes the payload of the largest datagrams that it sends: {@link DatagramSize}
     */
    public static AeronDriver start(Path folder, int datagramBytes) {
        return start(folder, datagramBytes, SocketOptions.NONE);
    }

    /** As the other, and many datagrams take one call where the system has the options for that. */
    public static AeronDriver start(Path folder, int datagramBytes, SocketOptions options) {
        try {
            Files.createDirectories(folder.toAbsolutePath().getParent());
            int receiveBytes = receiveBufferBytes();
            HelperIdle helper = new HelperIdle();
            RestingIdle idle = new RestingIdle(2, helper::wake);
            MediaDriver driver = MediaDriver.launch(new MediaDriver.Context()
                    .aeronDirectoryName(folder.toAbsolutePath().toString())
                    .dirDeleteOnStart(true)
                    .dirDeleteOnShutdown(true)
                    .threadingMode(ThreadingMode.SHARED)
                    .sharedIdleStrategy(idle)
                    .publicationTermBufferLength(TERM_BYTES)
                    .ipcTermBufferLength(TERM_BYTES)
                    .asyncExecutorIdleStrategy(helper)
                    .termBufferSparseFile(true)
                    .mtuLength(datagramBytes)
                    .sendChannelEndpointSupplier(
                            (channel, status, context) -> new BatchingSender(channel, status, context, options))
                    .receiveChannelEndpointSupplier((channel, dispatcher, status, context) ->
                            new JoiningReceiver(channel, dispatcher, status, context, options))
                    .socketRcvbufLength(receiveBytes)
                    .socketSndbufLength(sendBufferBytes())
                    .initialWindowLength(Math.min(receiveBytes / 2, TERM_BYTES / 2))
                    .driverTimeoutMs(TIMEOUT_MS)
                    .clientLivenessTimeoutNs(TimeUnit.MILLISECONDS.toNanos(TIMEOUT_MS))
                    .publicationUnblockTimeoutNs(TimeUnit.MILLISECONDS.toNanos(TIMEOUT_MS + 5_000))
                    .errorHandler(AeronDriver::log));
            fillLossReport(driver);
            return new AeronDriver(driver, folder, idle);
        } catch (IOException | RuntimeException e) {
            throw new StreamException(Reason.DRIVER, "cannot start a media driver in " + folder, e);
        }
    }

    /** Aeron makes it one hole, and writing that on a full disk would end the driver. */
    private static void fillLossReport(MediaDriver driver) throws IOException {
        Path report = Path.of(driver.aeronDirectoryName(), LossReportUtil.LOSS_REPORT_FILE_NAME);
        try {
            Files.write(report, new byte[driver.context().lossReportBufferLength()], StandardOpenOption.WRITE);
        } catch (IOException e) {
            driver.close();
            throw e;
        }
    }

    /** Events are what happens when streams and clients go away: their owners report it. */
    private static void log(Throwable e) {
        if (e instanceof AeronEvent) {
            LOG.debug("media driver: {}", e.toString());
        } else {
            LOG.warn("media driver: {}", e.toString());
        }
    }

    /** A stream is about to be opened, which is quicker if the driver does not rest meanwhile. */
    public void expectStream() {
        idle.expectWork();
    }

    /** What clients connect to. */
    public Path folder() {
        return folder;
    }

    @Override
    public void close() {
        driver.close();
    }

    /** What the kernel grants (net.core.rmem_max): asking for more fails the driver. */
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
