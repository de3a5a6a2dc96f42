package dev.stardust.vm.storage.mirror;

import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.storage.mirror.core.CopyPlan;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/** Provides the current plan of one mirror, and times the absence of its copies' hosts. Thread-safe. */
final class Plans {
    /** A reboot takes less. After it the host gets only the changed regions, where a replacement needs all. */
    private static final long REPLACE_AFTER_NS = TimeUnit.MINUTES.toNanos(10);

    private final String name;
    private final MirrorHost.Planner planner;
    private final Map<String, Long> awaySinceNs = new HashMap<>();
    /** When each host last lost its copy. */
    private final Map<String, Long> lostNs = new HashMap<>();

    private final Map<String, Long> lostBeforeNs = new HashMap<>();

    private Inputs inputs;
    private CopyPlan plan;

    /** A cluster state has no {@code equals}, so each new one leads to a new plan. */
    private record Inputs(ClusterState clusterState, MirrorEntry entry, Set<String> overdue) {}

    Plans(String name, MirrorHost.Planner planner) {
        this.name = name;
        this.planner = planner;
    }

    synchronized CopyPlan of(ClusterState clusterState, MirrorEntry entry) {
        long nowNs = System.nanoTime();
        Set<String> away = entry.copies().stream()
                .map(MirrorEntry.Copy::host)
                .filter(host -> !clusterState.living().contains(host))
                .collect(Collectors.toSet());
        awaySinceNs.keySet().retainAll(away);
        Set<String> overdue = away.stream()
                .filter(host -> nowNs - awaySinceNs.computeIfAbsent(host, first -> nowNs) >= REPLACE_AFTER_NS)
                .collect(Collectors.toCollection(HashSet::new));
        noteLosses(entry, nowNs);
        lostBeforeNs.values().removeIf(timeNs -> nowNs - timeNs >= REPLACE_AFTER_NS);
        overdue.addAll(lostBeforeNs.keySet());
        Inputs now = new Inputs(clusterState, entry, overdue);
        if (!now.equals(inputs)) {
            plan = planner.plan(clusterState, name, entry, overdue);
            inputs = now;
        }
        return plan;
    }

    /** A host that loses its copy twice in a short time probably has a bad disk, and would be filled again and again. */
    private void noteLosses(MirrorEntry entry, long nowNs) {
        if (inputs == null
                || !Objects.equals(inputs.entry.primary(), entry.primary())
                || entry.generation() <= inputs.entry.generation()) {
            return;
        }
        for (MirrorEntry.Copy copy : inputs.entry.copies()) {
            if (entry.copy(copy.id()).isEmpty() && plan.hosts().contains(copy.host())) {
                Optional.ofNullable(lostNs.put(copy.host(), nowNs))
                        .ifPresent(before -> lostBeforeNs.put(copy.host(), before));
            }
        }
    }
}
