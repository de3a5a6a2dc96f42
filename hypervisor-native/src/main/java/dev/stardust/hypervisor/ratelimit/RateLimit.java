package dev.stardust.hypervisor.ratelimit;

/** The bandwidth and operation rate limits of a disk, or of one direction of a network interface. */
public record RateLimit(Rate bytes, Rate operations) {
    /** No limit. */
    public static final RateLimit NONE = new RateLimit(Rate.UNLIMITED, Rate.UNLIMITED);
}
