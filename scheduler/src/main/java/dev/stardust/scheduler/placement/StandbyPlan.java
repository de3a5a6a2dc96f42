package dev.stardust.scheduler.placement;

import dev.stardust.cluster.ring.Zones;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.state.MirrorEntry.Copy;
import dev.stardust.vm.state.Mirrors;
import dev.stardust.vm.state.ShutdownEntry;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VolumeEntry;
import dev.stardust.vm.storage.mirror.core.CopyPlan;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * Chooses the hosts of a mirror's copies. In order of importance, they are not drained, are spread over the zones, have the
 * VM's other copies, have a copy already, and could run the VM. Has no side effects.
 */
public final class StandbyPlan {
    private final ClusterState clusterState;
    private final String name;
    private final MirrorEntry entry;
    private final Optional<VmEntry> vm;

    /** The VM's mirrors. The others follow the first, which is the most expensive to move. */
    private final List<String> siblings;

    private final Set<String> chosen = new LinkedHashSet<>();

    private StandbyPlan(ClusterState clusterState, String name, MirrorEntry entry) {
        this.clusterState = clusterState;
        this.name = name;
        this.entry = entry;
        vm = Mirrors.usersOf(clusterState, name).stream().sorted().findFirst().map(clusterState.vms()::get);
        siblings = vm.stream()
                .flatMap(user -> Mirrors.namesOf(user.spec()).stream())
                .filter(other -> other.equals(name)
                        || clusterState.find(Kind.MIRRORS, other).isPresent())
                .sorted(Comparator.comparingInt(this::volumeMib).reversed().thenComparing(Comparator.naturalOrder()))
                .toList();
    }

    private int volumeMib(String mirror) {
        return clusterState.find(Kind.VOLUMES, mirror).map(VolumeEntry::sizeMib).orElse(0);
    }

    /**
     * Returns where the copies of a mirror should be.
     *
     * @param overdue the hosts that have been away for too long to be waited for, or keep losing their copies
     */
    public static CopyPlan of(ClusterState clusterState, String name, MirrorEntry entry, Set<String> overdue) {
        return new StandbyPlan(clusterState, name, entry).plan(overdue);
    }

    /** Returns how many copies a mirror should have. */
    public static int wantedCopies(ClusterState clusterState) {
        return Math.min(clusterState.hosts().size(), 1 + Integer.parseInt(ClusterSetting.COPIES.in(clusterState)));
    }

    private CopyPlan plan(Set<String> overdue) {
        Mirrors.owner(clusterState, name)
                .filter(clusterState.hosts()::containsKey)
                .ifPresent(chosen::add);
        entry.primaryHost().ifPresent(chosen::add);
        Predicate<String> takesCopy = host -> clusterState.living().contains(host)
                && (hasCopy(host)
                        || (!clusterState.full().contains(host)
                                && clusterState.find(Kind.SILENT, host).isEmpty()));
        boolean found = true;
        while (found && chosen.size() < wantedCopies(clusterState)) {
            found = choose(host -> overdue.contains(host)
                    ? takesCopy.test(host) && hasCopy(host)
                    : takesCopy.test(host) || hasCopy(host));
        }
        // A guest must not wait for absent hosts while another host could take its writes.
        found = true;
        while (found && chosen.stream().filter(clusterState.living()::contains).count() < 2) {
            found = choose(takesCopy);
        }
        // Only one more, because a slow link of the primary would stall each further standby too.
        if (!entry.stalled().isEmpty()
                && chosen.stream()
                                .filter(host -> clusterState.living().contains(host)
                                        && !entry.stalled().contains(host))
                                .count()
                        < 2) {
            choose(takesCopy);
        }
        chosen.addAll(Mirrors.targets(clusterState, name));
        // Without a replacement, an absent host keeps its copy, and later gets only the changes.
        if (chosen.size() < wantedCopies(clusterState)) {
            entry.copies().stream()
                    .map(Copy::host)
                    .filter(clusterState.hosts()::containsKey)
                    .forEach(chosen::add);
        }
        return new CopyPlan(
                List.copyOf(chosen), Set.copyOf(clusterState.living()), Mirrors.minCopies(clusterState, name));
    }

    private boolean choose(Predicate<String> fits) {
        Comparator<String> order = Comparator.<String, Boolean>comparing(this::isUnsuitable)
                .thenComparingLong(host -> chosen.stream()
                        .filter(other -> zone(other).equals(zone(host)))
                        .count())
                .thenComparing(host -> !followsFirstSibling(host))
                .thenComparing(host -> !hasCopy(host))
                .thenComparing(host -> !entry.inSyncHosts().contains(host))
                .thenComparing(host -> siblings.stream().noneMatch(sibling -> hasCopy(sibling, host)));
        List<String> candidates = new ArrayList<>(clusterState.hosts().keySet());
        candidates.removeIf(host -> chosen.contains(host) || !fits.test(host));
        Optional<String> best = candidates.stream().min(order);
        if (best.isPresent()) {
            candidates.removeIf(host -> order.compare(host, best.get()) > 0);
            chosen.add(candidates.size() == 1 || hasCopy(best.get()) ? best.get() : bestNewHost(candidates));
        }
        return best.isPresent();
    }

    /** The lot depends on the VM, so that its mirrors choose alike when they are created together. */
    private String bestNewHost(List<String> candidates) {
        Set<String> fitting = vm.map(user -> {
                    PlacementRequest demand =
                            PlacementRequest.of(clusterState, user, user.spec().needs());
                    return HostView.of(clusterState).stream()
                            .filter(host -> host.obstacle(demand).isEmpty())
                            .map(HostView::id)
                            .collect(Collectors.toSet());
                })
                .orElse(Set.of());
        long key = vm.map(user -> user.spec().name()).orElse(name).hashCode();
        return candidates.stream()
                .min(Comparator.<String, Boolean>comparing(host -> !fitting.contains(host))
                        .thenComparingLong(
                                host -> new SplittableRandom(key << Integer.SIZE ^ host.hashCode()).nextLong()))
                .orElseThrow();
    }

    /** A host that is drained only for a reboot keeps its copies. A copy that cannot catch up on a full disk moves. */
    private boolean isUnsuitable(String host) {
        boolean drained = clusterState.find(Kind.DRAINS, host).isPresent();
        return (drained && !(hasCopy(host) && ShutdownEntry.ownsDrain(clusterState, host)))
                || (clusterState.full().contains(host) && !entry.inSyncHosts().contains(host));
    }

    private String zone(String host) {
        return Zones.keyOf(
                host,
                clusterState
                        .find(Kind.LABELS, host)
                        .map(labels -> labels.labels().get(Zones.LABEL))
                        .orElse(null));
    }

    private boolean followsFirstSibling(String host) {
        return !siblings.isEmpty() && !siblings.get(0).equals(name) && hasCopy(siblings.get(0), host);
    }

    private boolean hasCopy(String host) {
        return entry.copyOn(host).isPresent();
    }

    private boolean hasCopy(String mirror, String host) {
        return clusterState
                .find(Kind.MIRRORS, mirror)
                .flatMap(other -> other.copyOn(host))
                .isPresent();
    }

    /** Returns the mirrors whose standby copy on a host is being replaced by one on another host. */
    public static List<String> leaving(ClusterState clusterState, String host) {
        return Mirrors.on(clusterState, host).stream()
                .filter(mirror -> isLed(clusterState, mirror.getKey())
                        && !of(clusterState, mirror.getKey(), mirror.getValue(), Set.of())
                                .hosts()
                                .contains(host))
                .map(Map.Entry::getKey)
                .toList();
    }

    private static boolean isLed(ClusterState clusterState, String name) {
        return Mirrors.owner(clusterState, name)
                .filter(clusterState.living()::contains)
                .isPresent();
    }

    /** Returns the mirrors that would have fewer than two good copies without a host, although the cluster has hosts for two. */
    public static List<String> dependingOn(ClusterState clusterState, String host) {
        int needed = Math.min(2, clusterState.hosts().size() - 1);
        return Mirrors.on(clusterState, host).stream()
                .map(Map.Entry::getKey)
                .filter(name -> Mirrors.survivors(clusterState, name).contains(host)
                        && Mirrors.survivors(clusterState, name).size() - 1 < needed)
                .toList();
    }

    /** Like {@link #dependingOn}, but only the mirrors that another host is catching up with. */
    public static List<String> catchingUpWith(ClusterState clusterState, String host) {
        return dependingOn(clusterState, host).stream()
                .filter(name -> clusterState.all(Kind.MIRRORS).get(name).copies().stream()
                        .anyMatch(
                                copy -> !copy.inSync() && clusterState.living().contains(copy.host())))
                .toList();
    }
}
