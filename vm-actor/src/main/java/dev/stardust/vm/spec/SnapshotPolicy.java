package dev.stardust.vm.spec;

import dev.stardust.cluster.text.Durations;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * The snapshot schedule and retention policy of a VM. A snapshot is retained if any of the rules selects it.
 *
 * @param keepLast retains this many of the newest snapshots
 * @param keepHourly retains the newest snapshot of each hour, for this many hours that have a snapshot
 * @param keepDaily does the same for days in UTC
 */
public record SnapshotPolicy(long everyS, int keepLast, int keepHourly, int keepDaily, SnapshotOptions how) {
    private static final Pattern EVERY = Pattern.compile("hourly|daily|[1-9][0-9]{0,3} ?[smhd]");
    private static final Pattern INCLUDE = Pattern.compile("all|disks");
    private static final int MOST_KEPT = 1_000;
    private static final int USUALLY_KEPT = 3;

    /** Reads a VM's policy, or returns null if it has none. Errors are recorded in the reader. */
    static SnapshotPolicy read(FieldReader vm) {
        YamlNode node = vm.map("snapshots");
        if (node == null) {
            return null;
        }
        FieldReader in = new FieldReader(vm.errors(), vm.path("snapshots"), node);
        String every = in.requiredText("every", EVERY, "an interval like 30m, 6h or 1d");
        SnapshotPolicy policy = new SnapshotPolicy(
                every.isEmpty() ? 0 : period(every).toSeconds(),
                in.wholeNumber("keepLast", USUALLY_KEPT, 1, MOST_KEPT),
                in.wholeNumber("keepHourly", 0, 0, MOST_KEPT),
                in.wholeNumber("keepDaily", 0, 0, MOST_KEPT),
                options(in));
        in.finish();
        return policy;
    }

    private static SnapshotOptions options(FieldReader in) {
        SnapshotOptions options = new SnapshotOptions(
                in.flag("quiesce", false),
                in.text("include", "all", INCLUDE, "all or disks").equals("disks"),
                in.wholeNumber("level", 0, 1, SnapshotOptions.HIGHEST_LEVEL));
        boolean devices = in.flag("includeDevices", !options.disksAlone());
        try {
            return options.including(devices, in.flag("includeCpuState", devices && !options.disksAlone()));
        } catch (IllegalArgumentException e) {
            in.error("includeCpuState", e.getMessage());
            return options;
        }
    }

    private static Duration period(String text) {
        return switch (text) {
            case "hourly" -> Duration.ofHours(1);
            case "daily" -> Duration.ofDays(1);
            default -> Durations.parse(text.replace(" ", "")).orElseThrow();
        };
    }

    /** Whether the next snapshot is due. A timestamp far in the future, from a wrong clock, does not delay it. */
    public boolean isDue(Collection<Instant> made, Instant now) {
        return made.stream().noneMatch(at -> Duration.between(at, now).abs().toSeconds() < everyS);
    }

    /** Returns the snapshots that no rule retains. Snapshots dated in the future are kept and do not count. */
    public List<String> expired(Map<String, Instant> made, Instant now) {
        List<String> newestFirst = made.keySet().stream()
                .filter(name -> !made.get(name).isAfter(now))
                .sorted(Comparator.<String, Instant>comparing(made::get).reversed())
                .toList();
        Set<Instant> hours = new HashSet<>();
        Set<Instant> days = new HashSet<>();
        List<String> expired = new ArrayList<>();
        for (int i = 0; i < newestFirst.size(); i++) {
            Instant at = made.get(newestFirst.get(i));
            boolean ofHour = hours.size() < keepHourly && hours.add(at.truncatedTo(ChronoUnit.HOURS));
            boolean ofDay = days.size() < keepDaily && days.add(at.truncatedTo(ChronoUnit.DAYS));
            if (i >= keepLast && !ofHour && !ofDay) {
                expired.add(newestFirst.get(i));
            }
        }
        return expired;
    }
}
