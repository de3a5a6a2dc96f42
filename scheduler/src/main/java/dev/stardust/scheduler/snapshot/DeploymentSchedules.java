package dev.stardust.scheduler.snapshot;

import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentSnapshot;
import dev.stardust.vm.state.Kind;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * Decides which deployments are due for a scheduled snapshot, and which of their snapshots have expired. The existing snapshots
 * determine that, so a new leader continues the schedule. Not thread-safe.
 */
public final class DeploymentSchedules {
    /** A snapshot that has failed, or is still being taken, is not due again before this time. */
    private static final int MIN_GAP_S = 60;

    private static final Duration CLONE_SNAPSHOT_LIFE = Duration.ofHours(1);

    private final Map<String, Instant> notBefore = new HashMap<>();

    /** Returns the snapshots to take now. */
    public List<DeploymentSnapshotter.Request> due(ClusterState state, Instant now) {
        notBefore.values().removeIf(now::isAfter);
        List<DeploymentSnapshotter.Request> due = new ArrayList<>();
        state.all(Kind.SNAPSHOT_SCHEDULES).forEach((deployment, schedule) -> {
            boolean recent = newestFirst(state, deployment, DeploymentSnapshot.Origin.SCHEDULE)
                    .anyMatch(each -> Instant.parse(each.getValue().made())
                            .plusSeconds(schedule.everyS())
                            .isAfter(now));
            if (!recent
                    && notBefore.putIfAbsent(deployment, now.plusSeconds(Math.min(MIN_GAP_S, schedule.everyS())))
                            == null) {
                due.add(new DeploymentSnapshotter.Request(
                        UUID.randomUUID().toString(),
                        deployment,
                        schedule.memory(),
                        null,
                        DeploymentSnapshot.Origin.SCHEDULE,
                        List.of()));
            }
        });
        return due;
    }

    /** Returns the scheduled snapshots beyond the number to keep, and the earlier ones that were taken only for a clone. */
    public static List<String> expired(ClusterState state, String deployment, Instant now) {
        return Stream.concat(
                        state.find(Kind.SNAPSHOT_SCHEDULES, deployment).stream()
                                .flatMap(schedule -> newestFirst(state, deployment, DeploymentSnapshot.Origin.SCHEDULE)
                                        .skip(schedule.keep())),
                        newestFirst(state, deployment, DeploymentSnapshot.Origin.CLONE)
                                .filter(each -> Instant.parse(each.getValue().made())
                                        .plus(CLONE_SNAPSHOT_LIFE)
                                        .isBefore(now)))
                .map(each -> DeploymentSnapshot.name(deployment, each.getKey()))
                .toList();
    }

    private static Stream<Map.Entry<Integer, DeploymentSnapshot>> newestFirst(
            ClusterState state, String deployment, DeploymentSnapshot.Origin origin) {
        return DeploymentSnapshot.all(state, deployment).descendingMap().entrySet().stream()
                .filter(each -> each.getValue().origin() == origin);
    }
}
