package dev.stardust.ops.cli.node;

import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.resource.Nodes;
import java.util.Optional;
import java.util.function.Supplier;

/** Presents the self-test of a node's VMM in {@code stardust up} and {@code stardust doctor}. */
final class SelfTestStatus {
    private static final int WAIT_S = 60;

    private SelfTestStatus() {}

    /** Returns the node's description once its self-test has finished, or after a minute. */
    static Nodes.Self await(Supplier<Nodes.Self> node) {
        Nodes.Self self = node.get();

        Retry retry = RetryPolicy.POLL.withinSeconds(WAIT_S).start();
        while (is("running", self.hypervisors()) && retry.pause()) {
            self = node.get();
        }
        return self;
    }

    /** Returns the text for {@code stardust up} if the test has failed. */
    static Optional<String> notice(Nodes.Hypervisors found, String doctor) {
        if (!is("failed", found)) {
            return Optional.empty();
        }
        return Optional.of(found.selfTest().detail() + ".\n"
                + (found.qemu().usable()
                        ? "New Linux guests run on QEMU instead."
                        : "Install QEMU and restart the node, so that Linux guests can use QEMU instead.")
                + " '" + doctor + " --report FILE' writes a bug report.");
    }

    private static boolean is(String state, Nodes.Hypervisors found) {
        return found != null
                && found.selfTest() != null
                && found.selfTest().state().equals(state);
    }
}
