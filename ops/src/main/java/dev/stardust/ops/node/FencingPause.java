package dev.stardust.ops.node;

import dev.stardust.cluster.protocol.Causes;
import java.util.ArrayList;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Suspends fencing, and with it failover, on several hosts until it is closed. Calls block. */
final class FencingPause implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(FencingPause.class);

    private record Host(Runnable suspend, Runnable resume) {}

    private final List<Host> hosts = new ArrayList<>();

    void addHost(Runnable suspend, Runnable resume) {
        hosts.add(new Host(suspend, resume));
    }

    /** Starts or extends the pause, which expires after {@link AuthorityInstaller#FENCING_PAUSE}. */
    void renew() {
        hosts.forEach(host -> host.suspend().run());
    }

    /** Resumes fencing on every host that responds. */
    @Override
    public void close() {
        for (Host host : hosts) {
            try {
                host.resume().run();
            } catch (RuntimeException e) {
                LOG.warn(
                        "failover stays suspended on a host for up to {} s: {}",
                        AuthorityInstaller.FENCING_PAUSE.toSeconds(),
                        Causes.text(e));
            }
        }
    }
}
