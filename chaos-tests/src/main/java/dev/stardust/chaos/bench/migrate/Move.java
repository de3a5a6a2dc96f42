package dev.stardust.chaos.bench.migrate;

import java.util.List;

/**
 * The measurements of one move.
 *
 * @param cost what the benchmark measured from outside
 * @param pauseMs how long the guest was paused
 * @param phases the parts of the move, as Stardust or QEMU reports them
 */
record Move(LinkMeter.Cost cost, double pauseMs, List<Phase> phases) {
    /** @param bytes the payload, without the headers of the transport */
    record Phase(String name, long ms, long bytes) {}
}
