package dev.stardust.scheduler.placement;

import dev.stardust.cluster.ring.Zones;
import dev.stardust.vm.catalog.ClusterSetting;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.MirrorEntry;
import dev.stardust.vm.catalog.MirrorEntry.Copy;
import dev.stardust.vm.catalog.Mirrors;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ShutdownEntry;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.catalog.VolumeEntry;
import dev.stardust.vm.mirror.core.CopyPlan;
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
    private final Picture picture;
    private final String name;
    private final MirrorEntry entry;
    private final Optional<VmEntry> vm;

    /** The VM's mirrors. The others follow the first, which is the most expensive to move. */
    private final List<String> siblings;

    private final Set<String> chosen = new LinkedHashSet<>();

    private StandbyPlan(Picture picture, String name, MirrorEntry entry) {
        this.picture = picture;
        this.name = name;
        this.entry = entry;
        vm = Mirrors.usersOf(picture, name).stream().sorted().findFirst().map(picture.vms()::get);
        siblings = vm.stream()
                .flatMap(user -> Mirrors.namesOf(user.spec()).stream())
                .filter(other ->
                        other.equals(name) || picture.find(Kind.MIRRORS, other).isPresent())
                .sorted(Comparator.comparingInt(this::volumeMib).reversed().thenComparing(Comparator.naturalOrder()))
                .toList();
    }

    private int volumeMib(String mirror) {
        return picture.find(Kind.VOLUMES, mirror).map(VolumeEntry::sizeMib).orElse(0);
    }

    /**
     * Returns where the copies of a mirror should be.
     *
     * @param overdue the hosts that have been away for too long to be waited for, or keep losing their copies
     */
    public static CopyPlan of(Picture picture, String name, MirrorEntry entry, Set<String> overdue) {
        return new StandbyPlan(picture, name, entry).plan(overdue);
    }

    /** Returns how many copies a mirror should have. */
    public static int wantedCopies(Picture picture) {
        return Math.min(picture.hosts().size(), 1 + Integer.parseInt(ClusterSetting.COPIES.in(picture)));
    }

    private CopyPlan plan(Set<String> overdue) {
        Mirrors.owner(picture, name).filter(picture.hosts()::containsKey).ifPresent(chosen::add);
        entry.primaryHost().ifPresent(chosen::add);
        Predicate<String> takesCopy = host -> picture.living().contains(host)
                && (hasCopy(host)
                        || (!picture.full().contains(host)
                                && picture.find(Kind.SILENT, host).isEmpty()));
        boolean found = true;
        while (found && chosen.size() < wantedCopies(picture)) {
            found = choose(host -> overdue.contains(host)
                    ? takesCopy.test(host) && hasCopy(host)
                    : takesCopy.test(host) || hasCopy(host));
        }
        // A guest must not wait for absent hosts while another host could take its writes.
        found = true;
        while (found && chosen.stream().filter(picture.living()::contains).count() < 2) {
            found = choose(takesCopy);
        }
        // Only one more, because a slow link of the primary would stall each further standby too.
        if (!entry.stalled().isEmpty()
                && chosen.stream()
                                .filter(host -> picture.living().contains(host)
                                        && !entry.stalled().contains(host))
                                .count()
                        < 2) {
            choose(takesCopy);
        }
        chosen.addAll(Mirrors.targets(picture, name));
        // Without a replacement, an absent host keeps its copy, and later gets only the changes.
        if (chosen.size() < wantedCopies(picture)) {
            entry.copies().stream()
                    .map(Copy::host)
                    .filter(picture.hosts()::containsKey)
                    .forEach(chosen::add);
        }
        return new CopyPlan(List.copyOf(chosen), Set.copyOf(picture.living()), Mirrors.minCopies(picture, name));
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
        List<String> candidates = new ArrayList<>(picture.hosts().keySet());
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
                    Demand demand = Demand.of(picture, user, user.spec().needs());
                    return HostView.of(picture).stream()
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
        boolean drained = picture.find(Kind.DRAINS, host).isPresent();
        return (drained && !(hasCopy(host) && ShutdownEntry.ownsDrain(picture, host)))
                || (picture.full().contains(host) && !entry.inSyncHosts().contains(host));
    }

    private String zone(String host) {
        return Zones.keyOf(
                host,
                picture.find(Kind.LABELS, host)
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
        return picture.find(Kind.MIRRORS, mirror)
                .flatMap(other -> other.copyOn(host))
                .isPresent();
    }

    /** Returns the mirrors whose standby copy on a host is being replaced by one on another host. */
    public static List<String> leaving(Picture picture, String host) {
        return Mirrors.on(picture, host).stream()
                .filter(mirror -> isLed(picture, mirror.getKey())
                        && !of(picture, mirror.getKey(), mirror.getValue(), Set.of())
                                .hosts()
                                .contains(host))
                .map(Map.Entry::getKey)
                .toList();
    }

    private static boolean isLed(Picture picture, String name) {
        return Mirrors.owner(picture, name).filter(picture.living()::contains).isPresent();
    }

    /** Returns the mirrors that would have fewer than two good copies without a host, although the cluster has hosts for two. */
    public static List<String> dependingOn(Picture picture, String host) {
        int needed = Math.min(2, picture.hosts().size() - 1);
        return Mirrors.on(picture, host).stream()
                .map(Map.Entry::getKey)
                .filter(name -> Mirrors.survivors(picture, name).contains(host)
                        && Mirrors.survivors(picture, name).size() - 1 < needed)
                .toList();
    }

    /** Like {@link #dependingOn}, but only the mirrors that another host is catching up with. */
    public static List<String> catchingUpWith(Picture picture, String host) {
        return dependingOn(picture, host).stream()
                .filter(name -> picture.all(Kind.MIRRORS).get(name).copies().stream()
                        .anyMatch(copy -> !copy.inSync() && picture.living().contains(copy.host())))
                .toList();
    }
}
