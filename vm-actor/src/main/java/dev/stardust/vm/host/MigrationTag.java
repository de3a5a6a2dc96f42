package dev.stardust.vm.host;

import dev.stardust.vm.worker.client.Workers;

/**
 * Builds and parses the tag that marks a worker's machine as the source or target of a migration. The tag includes the
 * attempt, in a format that only the migration module reads. The worker keeps the tag, so it survives a restart of the
 * node.
 */
public final class MigrationTag {
    private static final String OUTGOING = "out ";
    private static final String INCOMING = "in ";

    private MigrationTag() {}

    /** Returns the tag for the machine on the source host. */
    public static String outgoing(String attempt) {
        return OUTGOING + attempt;
    }

    /** Returns the tag for the machine on the target host. */
    public static String incoming(String attempt) {
        return INCOMING + attempt;
    }

    /** Whether the machine is a migration's source. */
    public static boolean isOutgoing(String tag) {
        return tag.startsWith(OUTGOING);
    }

    /** Whether a VM has a machine that is a migration's source. */
    public static boolean isOutgoing(Workers workers, String vm) {
        return workers.machine(vm).filter(machine -> isOutgoing(machine.tag())).isPresent();
    }

    /** Whether the machine is a migration's target. */
    public static boolean isIncoming(String tag) {
        return tag.startsWith(INCOMING);
    }

    /** Returns the attempt from a tag of either kind. */
    public static String attempt(String tag) {
        return tag.substring(tag.indexOf(' ') + 1);
    }
}
