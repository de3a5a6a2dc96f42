package dev.stardust.vm.storage.mirror.core;

/**
 * The outcome of comparing a mirror's copies, in regions.
 *
 * @param copies the number of copies that took part
 * @param repaired regions in which a standby differed from most copies
 * @param undecided regions in which most copies do not agree with the primary copy. They are left as they are
 * @param complete false if a standby was disconnected before the end
 */
public record ScrubResult(int copies, int compared, int repaired, int undecided, boolean complete) {
    /** Describes the undecided regions. */
    public String mismatch() {
        return "its copies differ in " + undecided + " of " + compared + " regions";
    }
}
