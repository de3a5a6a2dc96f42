package dev.stardust.migration.core;

/**
 * How far the round is that is being sent.
 *
 * @param round its number; 0 before the first
 * @param done pages and disk blocks that were looked at
 * @param total all that the round has to look at
 * @param micros since it began
 */
public record RoundSoFar(int round, long done, long total, long micros) {
    /** Before any round. */
    public static final RoundSoFar NONE = new RoundSoFar(0, 0, 0, 0);

    /** Of its pages and blocks. */
    public int percent() {
        return total == 0 ? 0 : (int) (100 * done / total);
    }

    /** How much longer it takes at its pace so far; 0 while nothing is done. */
    public long leftMs() {
        return done == 0 ? 0 : Math.round((double) micros / done * (total - done) / 1000);
    }
}
