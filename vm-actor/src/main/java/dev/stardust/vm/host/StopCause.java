package dev.stardust.vm.host;

/**
 * Who or what stopped a VM.
 *
 * @param kind decides whether the VM's restart policy starts it again
 * @param text what {@code ps}, {@code explain} and {@code events} show
 */
public record StopCause(Kind kind, String text) {
    /** For a request that names no cause. */
    static final StopCause UNNAMED = new StopCause(Kind.REQUEST, "requested through the API");

    /** A stop that is the first half of a restart. */
    public static final StopCause RECONFIGURATION =
            new StopCause(Kind.RESTART, "restarting for a deployment, restore or reset");

    /** The cause for a VM that a restore has created stopped. */
    public static final StopCause RESTORED =
            new StopCause(Kind.UNWANTED, "it was not running at the time of the backup");

    /** The cause for a scheduled job that has not run yet. */
    public static final StopCause SCHEDULED = new StopCause(Kind.UNWANTED, "it waits for its schedule");

    public static final StopCause DEPLOYMENT_RESTORE =
            new StopCause(Kind.UNWANTED, "the restore of its deployment stopped it");

    public static final StopCause AS_IN_SNAPSHOT =
            new StopCause(Kind.UNWANTED, "it was not running when its deployment's snapshot was taken");

    public static final StopCause IDLE_CLONE = new StopCause(Kind.REQUEST, "its deployment is idle");

    public static final StopCause JOB_OF_CLONE =
            new StopCause(Kind.UNWANTED, "scheduled jobs do not run in a clone or a confined copy");

    /** A sleep that must not cut connections. */
    public static final StopCause ASLEEP_BEFORE_SNAPSHOT =
            new StopCause(Kind.REQUEST, "it slept before the snapshot of its deployment");

    /** The deploy starts the VM again after the job. */
    public static final StopCause YIELDED_TO_JOB =
            new StopCause(Kind.REQUEST, "a job of its deployment needs its volume");

    /** The cause for a VM that has failed over without running, because it mounts the volume of a VM that runs. */
    public static final StopCause FOLLOWED_VOLUME =
            new StopCause(Kind.UNWANTED, "it has moved here with its volume, and has not run since");

    /** A stop because the host reboots or powers off. */
    public static final StopCause HOST_SHUTDOWN = new StopCause(Kind.SHUTDOWN, "its host was shut down");

    /** Ordered by how long the stop lasts. A later stop replaces the cause only if it lasts longer. */
    public enum Kind {
        /** The VM starts again at once. */
        RESTART,
        /** The VM starts again when its move has ended, whatever its restart policy. */
        MOVE,
        /** With {@code always} or {@code unless-stopped} the VM starts again when the drain ends. */
        DRAIN,
        /** The VM starts again with its host's node, whatever its restart policy. */
        SHUTDOWN,
        /** With {@code always} the VM starts again after its host has rebooted. */
        REQUEST,
        /** The cluster does not want the VM to run here, so no restart policy applies. */
        UNWANTED
    }

    /** A stop that a client requested; {@code client} is empty for a caller in the same process. */
    public static StopCause requestedBy(String client) {
        return client.isEmpty() ? UNNAMED : new StopCause(Kind.REQUEST, "requested by " + client);
    }

    /** A stop because the VM still ran when the drain of its host reached the deadline. */
    public static StopCause drainOf(String host) {
        return new StopCause(Kind.DRAIN, "the drain of host " + host + " reached its deadline");
    }

    /** A stop that is the first half of a move by a restart. */
    public static StopCause movingTo(String host) {
        return new StopCause(Kind.MOVE, "it was shut down for its move to " + host);
    }

    /** A stop because a deployment was scaled down or pruned. */
    public static StopCause droppedFrom(String deployment) {
        return new StopCause(Kind.UNWANTED, "deployment " + deployment + " no longer includes it");
    }

    public boolean outlasts(StopCause other) {
        return other == null || kind.compareTo(other.kind) > 0;
    }
}
