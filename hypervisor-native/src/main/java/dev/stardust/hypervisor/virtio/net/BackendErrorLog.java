package dev.stardust.hypervisor.virtio.net;

import dev.stardust.hypervisor.libc.Errno;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Logs network backend errors and suppresses repeats of the same error, so that a guest cannot flood the log. */
final class BackendErrorLog {
    private static final Logger LOG = LoggerFactory.getLogger(BackendErrorLog.class);

    private final String mac;
    private int lastErrno;

    BackendErrorLog(String mac) {
        this.mac = mac;
    }

    void failed(String what, int errno) {
        if (errno != lastErrno) {
            lastErrno = errno;
            LOG.warn(
                    "network interface {}: {} a frame failed: {}. Repeats of this error are not logged",
                    mac,
                    what,
                    Errno.text(errno));
        }
    }
}
