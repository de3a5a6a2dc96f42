package dev.stardust.chaos.bench.migrate;

import java.util.List;
import java.util.Map;

/**
 * The measurements of one move.
 *
 * @param cost what the benchmark measured from outside
 * @param pauseMs how long the guest was paused
 * @param phases the parts of the move, as Stardust or QEMU reports them
 * @param stages the CPU seconds of Stardust's stages
 * @param dataBytes the size of the pages that Stardust has sent, before compression
 */
record Move(
        LinkMeter.Cost cost, double pauseMs, List<Phase> phases, Map<StageMeter.Stage, Double> stages, long dataBytes) {
    Move(LinkMeter.Cost cost, double pauseMs, List<Phase> phases) {
        this(cost, pauseMs, phases, Map.of(), 0);
    }

    /** @param bytes the payload, without the headers of the transport */
    record Phase(String name, long ms, long bytes) {}
}
