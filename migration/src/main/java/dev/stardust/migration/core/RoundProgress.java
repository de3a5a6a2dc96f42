package dev.stardust.migration.core;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.vm.platform.RunsIn;

/**
 * The progress of a live migration's current copy round.
 *
 * @param round the round's number; 0 before the first
 * @param done the pages and disk blocks processed so far
 * @param total the pages and disk blocks in the round
 * @param micros the time since the round started
 * @param bytes the bytes that the round has sent so far; null if they are not counted
 */
@RunsIn(BOTH)
public record RoundProgress(
        int round, long done, long total, long micros, @JsonInclude(JsonInclude.Include.NON_NULL) Long bytes) {
    /** The progress before the first round. */
    public static final RoundProgress NONE = new RoundProgress(0, 0, 0, 0);

    /** Creates a progress without a count of bytes. */
    public RoundProgress(int round, long done, long total, long micros) {
        this(round, done, total, micros, null);
    }

    /** Returns this progress with further blocks. */
    public RoundProgress plus(long moreDone, long moreTotal) {
        return new RoundProgress(round, done + moreDone, total + moreTotal, micros, bytes);
    }

    /** Returns the percentage of pages and blocks processed. */
    public int percent() {
        return total == 0 ? 0 : (int) (100 * done / total);
    }

    /** Returns the estimated remaining time; 0 until something has been processed. */
    public long leftMs() {
        return done == 0 ? 0 : Math.round((double) micros / done * (total - done) / 1000);
    }
}
