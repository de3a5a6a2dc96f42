package dev.stardust.vm.actor;

/**
 * The readiness and health of a VM's guest, as its host sees them.
 *
 * @param ready whether the guest agent responds
 * @param health "starting", "healthy" or "unhealthy"; empty for a VM without a health check
 */
public record GuestView(boolean ready, String health) {
    /** The status of a guest about which nothing is known. */
    public static final GuestView NONE = new GuestView(false, "");
}
