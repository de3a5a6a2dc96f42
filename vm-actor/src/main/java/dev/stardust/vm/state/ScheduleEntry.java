package dev.stardust.vm.state;

import java.util.Map;
import java.util.TreeMap;

/**
 * The value of {@code schedules/DEPLOYMENT}.
 *
 * @param suspended whether the deployment was stopped, so that no job is due until it is started or deployed again
 * @param checkedS for each scheduled job, the Unix time up to which its runs have been claimed
 */
public record ScheduleEntry(boolean suspended, Map<String, Long> checkedS) {
    public static final ScheduleEntry SUSPENDED = new ScheduleEntry(true, Map.of());

    public ScheduleEntry {
        checkedS = new TreeMap<>(checkedS);
    }
}
