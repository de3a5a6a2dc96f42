package dev.stardust.vm.guest;

/**
 * The readiness and health of a guest.
 *
 * <p>Internal: not part of the supported API.
 *
 * @param ready whether the guest agent responds
 * @param health "starting", "healthy" or "unhealthy"; empty for a VM without a health check
 */
public record GuestStatus(boolean ready, String health) {
    /** The health of a guest whose check has failed too often in a row. */
    public static final String UNHEALTHY = "unhealthy";

    public static final String STARTING = "starting";
    static final String HEALTHY = "healthy";
    static final GuestStatus NONE = new GuestStatus(false, "");
}
