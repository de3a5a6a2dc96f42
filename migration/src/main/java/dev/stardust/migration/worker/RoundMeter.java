package dev.stardust.migration.worker;

import dev.stardust.migration.core.RoundSoFar;
import java.util.concurrent.TimeUnit;

/** How far a sender is in its round: its thread tells, any other may ask. */
final class RoundMeter {
    private int round;
    private long total;
    private long before;
    private long done;
    private long beganNs;

    /** @param taken as {@link #at} takes it */
    synchronized void begin(int number, long pagesAndBlocks, long taken) {
        round = number;
        total = pagesAndBlocks;
        before = taken;
        done = 0;
        beganNs = System.nanoTime();
    }

    /** @param taken pages and blocks of all rounds so far */
    synchronized void at(long taken) {
        done = Math.min(total, taken - before);
    }

    synchronized RoundSoFar now() {
        return round == 0
                ? RoundSoFar.NONE
                : new RoundSoFar(round, done, total, TimeUnit.NANOSECONDS.toMicros(System.nanoTime() - beganNs));
    }
}
