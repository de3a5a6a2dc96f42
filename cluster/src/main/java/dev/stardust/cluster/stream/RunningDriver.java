package dev.stardust.cluster.stream;

import io.aeron.driver.MediaDriver;
import io.aeron.driver.reports.LossReportUtil;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.concurrent.atomic.AtomicReference;
import org.agrona.CloseHelper;
import org.agrona.concurrent.Agent;
import org.agrona.concurrent.AgentRunner;
import org.agrona.concurrent.status.CountersReader;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One launch of the media driver. It crashes if it writes to a sparse file on a full disk, which Java reports as an {@link
 * InternalError}. Aeron then stops its thread, but keeps its sockets open. Not thread-safe.
 */
final class RunningDriver implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RunningDriver.class);

    private final AtomicReference<Agent> crashed = new AtomicReference<>();
    private final MediaDriver driver;
    private boolean closed;

    RunningDriver(MediaDriver.Context context) throws IOException {
        driver = MediaDriver.launch(context.sharedThreadFactory(runner -> new Thread(() -> run((AgentRunner) runner))));
        try {
            fillLossReport();
        } catch (IOException e) {
            close();
            throw e;
        }
    }

    private void run(AgentRunner runner) {
        try {
            runner.run();
        } catch (InternalError e) {
            crashed.set(runner.agent());
            LOG.warn(
                    "the media driver has crashed, probably because the disk is full. It restarts once there is free space");
        }
    }

    /** Aeron creates this file sparse. */
    private void fillLossReport() throws IOException {
        Path report = Path.of(driver.aeronDirectoryName(), LossReportUtil.LOSS_REPORT_FILE_NAME);
        Files.write(report, new byte[driver.context().lossReportBufferLength()], StandardOpenOption.WRITE);
    }

    /** Stays true after {@link #close}. */
    boolean hasCrashed() {
        return crashed.get() != null;
    }

    /** Returns counters that must not be read after {@link #close}, which unmaps them. */
    CountersReader counters() {
        return driver.context().countersManager();
    }

    @Override
    public void close() {
        if (closed) {
            return;
        }
        closed = true;
        driver.close(); // Stops the helper thread, which uses memory that the next step unmaps.
        if (hasCrashed()) {
            CloseHelper.close(e -> LOG.warn("cannot close the crashed media driver", e), crashed.get()::onClose);
        }
    }
}
