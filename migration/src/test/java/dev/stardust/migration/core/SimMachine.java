package dev.stardust.migration.core;

/** One simulated copy of the guest on one host. Its memory is a counter of the guest's progress. */
final class SimMachine {
    MachineReport.Kind kind;
    Attempt tag;
    long epoch;
    long version;

    /** For an incoming copy: its stream session, whether the stream broke, and how many rounds arrived. */
    String session = "";

    boolean broken;
    int rounds;
    boolean finalCame;

    /** Whether the source has allowed the target to run the guest. */
    boolean handedOver;

    /**
     * For an incoming copy: whether its stream was stopped, and the version from which it runs ahead of the commit, or
     * -1.
     */
    boolean stopped;

    long aheadFrom = -1;

    SimMachine(MachineReport.Kind kind, Attempt tag, long epoch) {
        this.kind = kind;
        this.tag = tag;
        this.epoch = epoch;
    }

    boolean taggedBy(Attempt attempt) {
        return attempt.equals(tag);
    }

    @Override
    public String toString() {
        return kind + "@" + epoch + " v" + version + (tag == null ? "" : " of " + tag.id());
    }
}
