package dev.stardust.vm.catalog;

import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/**
 * Marks a host as drained, under the cluster state key {@code drains/ID}. The host gets no new VMs, and its VMs move
 * away.
 *
 * @param stopAtMs when the remaining VMs are shut down, in ms since 1970; null for never
 * @param failedMoves why the last move of a VM failed, by VM; null if none has. A running VM is listed only after
 *     repeated failures
 */
public record DrainEntry(Long stopAtMs, Map<String, String> failedMoves) {
    /** With {@link #MAX_CAUSE_CHARS}, keeps the entry below the size limit of a value in the cluster state. */
    private static final int MAX_CAUSES = 64;

    private static final int MAX_CAUSE_CHARS = 300;

    /** A drain in which no move has failed. */
    public DrainEntry(Long stopAtMs) {
        this(stopAtMs, null);
    }

    /** Returns this drain after a failed move of {@code vm}. Failures of VMs that are not {@code onHost} are dropped. */
    public DrainEntry withFailedMove(String vm, String cause, Set<String> onHost) {
        Map<String, String> failed = new TreeMap<>(failedMoves == null ? Map.of() : failedMoves);
        failed.keySet().retainAll(onHost);
        failed.remove(vm);
        failed.put(
                vm,
                failed.size() < MAX_CAUSES
                        ? cause.substring(0, Math.min(cause.length(), MAX_CAUSE_CHARS))
                        : "see its events");
        return new DrainEntry(stopAtMs, failed);
    }
}
