package dev.stardust.vm.guest;

/**
 * The readiness and health of a guest.
 *
 * @param ready whether the guest agent responds
 * @param health "starting", "healthy" or "unhealthy"; empty for a VM without a health check
 * @param started whether the guest is set up, and its main command has started if it has one
 * @param problem the result and output of the last check while the guest is unhealthy, otherwise empty
 * @param resumed whether the guest had already started when its memory was saved
 */
public record GuestStatus(boolean ready, String health, boolean started, String problem, boolean resumed) {
    /** The health of a guest whose check has failed too often in a row. */
    public static final String UNHEALTHY = "unhealthy";

    public static final String STARTING = "starting";
    public static final String HEALTHY = "healthy";
    static final GuestStatus NONE = new GuestStatus(false, "", false, "", false);
}
