package dev.stardust.chaos.fault;

import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.time.Duration;
import java.util.Locale;

/** The faults that {@code stardust chaos} can inject, one per round. */
enum Fault {
    CUT_OFF,
    DEAFENED,
    FLAPPING,
    NODE_KILLED,
    HOST_KILLED,
    NODE_FROZEN,
    HOST_FROZEN,
    DISK_FULL,
    DISK_SLOW,
    BITS_FLIPPED,
    CLOCK_AHEAD,
    CLOCK_BACK;

    private static final Duration STEP = Duration.ofHours(1);

    /**
     * Injects the fault, runs the checks and removes the fault. Returns a description of what happened to the host's
     * VMs.
     */
    String inject(ChaosCluster stage, Member host) throws IOException, InterruptedException {
        return switch (this) {
            case CUT_OFF -> stage.inject(HostFault.CUT_OFF, host);
            case DEAFENED -> stage.inject(HostFault.DEAFENED, host);
            case FLAPPING -> stage.inject(HostFault.FLAPPING, host);
            case NODE_KILLED -> stage.inject(HostFault.NODE_KILLED, host);
            case HOST_KILLED -> stage.inject(HostFault.HOST_KILLED, host);
            case NODE_FROZEN -> stage.inject(HostFault.NODE_FROZEN, host);
            case HOST_FROZEN -> stage.inject(HostFault.HOST_FROZEN, host);
            case DISK_FULL -> DiskFaults.full(stage, host);
            case DISK_SLOW -> DiskFaults.slow(stage, host);
            case BITS_FLIPPED -> FlippedBits.inject(stage, host);
            case CLOCK_AHEAD -> ClockStep.inject(stage, host, STEP);
            case CLOCK_BACK -> ClockStep.inject(stage, host, STEP.negated());
        };
    }

    boolean needsShim() {
        return this == DISK_SLOW || this == CLOCK_AHEAD || this == CLOCK_BACK;
    }

    /** The name used on the command line. */
    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }
}
