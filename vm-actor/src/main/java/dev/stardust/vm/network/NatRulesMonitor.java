package dev.stardust.vm.network;

import dev.stardust.cluster.retry.RetryPolicy;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs {@code nft monitor} to detect when the node's nftables table is deleted, for example by {@code nft flush
 * ruleset}.
 */
public final class NatRulesMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(NatRulesMonitor.class);
    private static final RetryPolicy RESTART = RetryPolicy.everyMs(5_000);

    private final String line;
    private final Runnable gone;
    private final Thread thread = new Thread(this::watch, "firewall-rules");
    private Process process;
    private final CountDownLatch closed = new CountDownLatch(1);

    /**
     * Starts monitoring.
     *
     * @param table the name of an IPv4 table
     * @param gone called when the table was or may have been deleted
     */
    public NatRulesMonitor(String table, Runnable gone) {
        line = "delete table ip " + table;
        this.gone = gone;
        thread.setDaemon(true);
        thread.start();
    }

    private void watch() {
        while (start()) {
            gone.run(); // The table may have been deleted while no monitor was running.
            try (BufferedReader events =
                    new BufferedReader(new InputStreamReader(process.getInputStream(), StandardCharsets.UTF_8))) {
                for (String event = events.readLine(); event != null; event = events.readLine()) {
                    if (event.strip().equals(line)) {
                        gone.run();
                    }
                }
            } catch (IOException e) {
                LOG.debug("cannot read from nft monitor: {}", e.toString());
            }
            if (!rest()) {
                return;
            }
        }
    }

    /** The kernel kills the monitor when this thread exits, so a killed node leaves no process behind. */
    private synchronized boolean start() {
        if (closed.getCount() == 0) {
            return false;
        }
        try {
            process = new ProcessBuilder(
                            List.of("setpriv", "--pdeathsig", "KILL", "nft", "monitor", "destroy", "tables"))
                    .redirectError(ProcessBuilder.Redirect.DISCARD)
                    .start();
            return true;
        } catch (IOException e) {
            LOG.warn(
                    "cannot monitor this node's NAT firewall rules, so they will not be restored if they are"
                            + " deleted: {}",
                    e.getMessage());
            return false;
        }
    }

    /** Waits before restarting the monitor. Returns false once closed. */
    private boolean rest() {
        try {
            return !closed.await(RESTART.delayMs(), TimeUnit.MILLISECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    @Override
    public synchronized void close() {
        closed.countDown();
        if (process != null) {
            process.destroyForcibly();
        }
    }
}
