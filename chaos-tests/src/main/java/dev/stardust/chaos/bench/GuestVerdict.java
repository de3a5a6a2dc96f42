package dev.stardust.chaos.bench;

import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.GuestLog.Heartbeat;
import java.util.List;

/**
 * The guest's own view of a migration, derived from its heartbeats.
 *
 * @param gapUs the longest stall from the last heartbeat before the migration to the second one after it
 * @param idleGapUs the longest stall in the second before the migration, which shows the host's own noise
 * @param wrong a description of the problem, or empty if there was none
 */
record GuestVerdict(long gapUs, long idleGapUs, String wrong) {
    /**
     * Evaluates one migration.
     *
     * @param log the guest's serial output, at least up to heartbeat {@code after}
     * @param idleFrom the number of the heartbeat before the quiet second
     * @param before the number of the last heartbeat before the migration
     * @param after the number of the second heartbeat after the migration
     */
    static GuestVerdict of(GuestLog log, long idleFrom, long before, long after) {
        List<Heartbeat> all = log.heartbeats();
        long gap = largestGap(all, before, after);
        long idleGap = largestGap(all, idleFrom, before);
        return new GuestVerdict(gap, idleGap, wrong(log, all, before, after));
    }

    private static long largestGap(List<Heartbeat> all, long from, long to) {
        return all.stream()
                .filter(h -> h.n() > from && h.n() <= to)
                .mapToLong(Heartbeat::gapUs)
                .max()
                .orElse(0);
    }

    private static String wrong(GuestLog log, List<Heartbeat> all, long before, long after) {
        if (!log.complaints().isEmpty()) {
            return log.complaints().get(0);
        }
        Heartbeat at = null;
        Heartbeat last = null;
        for (Heartbeat h : all) {
            if (last != null && h.n() != last.n() + 1) {
                return "heartbeat " + h.n() + " follows " + last.n();
            }
            last = h;
            at = h.n() == before ? h : at;
        }
        if (at == null || last.n() < after) {
            return "heartbeats end at " + (last == null ? "none" : last.n()) + ", not at " + after;
        }
        if (last.errors() != 0) {
            return "the guest counts " + last.errors() + " errors";
        }
        // An idle guest never reads its disk.
        if (at.diskChecked() > 0 && last.diskChecked() <= at.diskChecked()) {
            return "the guest has read back no disk block since the migration began";
        }
        return "";
    }

    boolean right() {
        return wrong.isEmpty();
    }
}
