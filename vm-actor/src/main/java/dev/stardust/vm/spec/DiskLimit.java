package dev.stardust.vm.spec;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.hypervisor.ratelimit.Rate;
import dev.stardust.hypervisor.ratelimit.RateLimit;
import dev.stardust.vm.platform.RunsIn;

/**
 * The I/O rate limit of a disk.
 *
 * @param mibPerSecond maximum throughput in MiB per second, 0 for no limit
 * @param iops maximum requests per second, 0 for no limit
 */
@RunsIn(BOTH)
public record DiskLimit(int mibPerSecond, int iops) {
    /** No limit. */
    public static final DiskLimit NONE = new DiskLimit(0, 0);

    private static final long BYTES_PER_MIB = 1 << 20;

    /** Converts this limit to a device rate limit that allows a burst of one second. */
    public RateLimit rateLimit() {
        return new RateLimit(rate(mibPerSecond * BYTES_PER_MIB), rate(iops));
    }

    private static Rate rate(long perSecond) {
        return perSecond == 0 ? Rate.UNLIMITED : Rate.perSecond(perSecond);
    }
}
