package dev.stardust.scheduler.job;

import dev.stardust.cluster.registry.Change;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Revision;
import dev.stardust.vm.catalog.RolloutEntry;
import dev.stardust.vm.catalog.ScheduleEntry;
import dev.stardust.vm.spec.JobSchedule;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/**
 * Decides which scheduled jobs of a deployment are due. A run is claimed in the cluster state before it starts, so no other leader
 * repeats it. Has no side effects.
 */
final class DueJobs {
    /** A run that was missed during a deploy or an outage is made up once, unless it is older than this. */
    static final Duration CATCH_UP = Duration.ofHours(1);

    private DueJobs() {}

    /** Returns the transaction that claims the due runs, and their VMs. A new job is first due at its next scheduled time. */
    static Change<List<String>> claim(Picture picture, String deployment, Instant now) {
        ScheduleEntry before = picture.find(Kind.SCHEDULES, deployment).orElse(new ScheduleEntry(false, Map.of()));
        if (before.suspended()
                || picture.find(Kind.ROLLOUTS, deployment)
                        .filter(RolloutEntry::active)
                        .isPresent()) {
            return new Change<>(List.of(), List.of(), List.of());
        }
        Map<String, Long> checked = new TreeMap<>();
        List<String> due = new ArrayList<>();
        for (String vm : picture.index().vmsOf(deployment)) {
            JobSchedule schedule = picture.vms().get(vm).ruled().schedule();
            if (schedule != null) {
                long lastS = before.checkedS().getOrDefault(vm, now.getEpochSecond());
                Instant from = Instant.ofEpochSecond(
                        Math.max(lastS, now.minus(CATCH_UP).getEpochSecond()));
                boolean runs = picture.goingTo(vm).isEmpty()
                        && canStart(picture, vm)
                        && schedule.nextAfter(from)
                                .filter(next -> !next.isAfter(now))
                                .isPresent();
                checked.put(vm, runs ? now.getEpochSecond() : lastS);
                if (runs) {
                    due.add(vm);
                }
            }
        }
        if (checked.equals(before.checkedS())) {
            return new Change<>(List.of(), List.of(), List.of());
        }
        Optional.ofNullable(Revision.all(picture, deployment).lastEntry())
                .ifPresent(last -> due.removeIf(last.getValue().vmNames().negate()));
        return new Change<>(
                List.of(picture.unchanged(Kind.SCHEDULES, deployment), picture.unchanged(Kind.DEPLOYMENTS, deployment)),
                List.of(Kind.SCHEDULES.put(deployment, new ScheduleEntry(false, checked))),
                due);
    }

    private static boolean canStart(Picture picture, String vm) {
        return picture.find(Kind.PLACEMENTS, vm)
                .filter(place -> picture.living().contains(place.host()) || picture.hasKilled(place.host(), vm))
                .isPresent();
    }
}
