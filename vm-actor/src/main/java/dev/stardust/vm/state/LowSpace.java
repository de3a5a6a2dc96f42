package dev.stardust.vm.state;

import dev.stardust.chunk.volume.Headroom;
import java.util.List;

/**
 * Decides whether a host's disk is running out of space, which makes garbage collection urgent. The host records that
 * under the key {@code garbage/low-space-ID}, with its lease.
 */
public final class LowSpace {
    private static final String PREFIX = "low-space-";
    private static final int LOW_PERCENT = 10;
    private static final int RECOVERED_PERCENT = 12;

    private LowSpace() {}

    /** Returns a host's name in {@link Kind#GARBAGE}. */
    public static String nameOf(String host) {
        return PREFIX + host;
    }

    public static boolean isLow(long freeBytes, long diskBytes, boolean wasLow) {
        return freeBytes
                < Math.max(diskBytes / 100 * (wasLow ? RECOVERED_PERCENT : LOW_PERCENT), 2 * Headroom.of(diskBytes));
    }

    public static boolean onAnyHost(ClusterState state) {
        return state.all(Kind.GARBAGE).keySet().stream().anyMatch(name -> name.startsWith(PREFIX));
    }

    /** Returns the names of the hosts that are down, while another host needs a collection. */
    public static List<String> blockingHosts(ClusterState state) {
        return state.hosts().keySet().stream()
                .filter(host -> onAnyHost(state) && !state.living().contains(host))
                .map(state::hostName)
                .sorted()
                .toList();
    }
}
