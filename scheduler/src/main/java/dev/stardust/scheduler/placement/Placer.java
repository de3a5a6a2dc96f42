package dev.stardust.scheduler.placement;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * Chooses a host for each VM: it filters out unsuitable hosts, scores the rest and takes the best. The same input
 * always gives the same placements.
 */
public final class Placer {
    /** The search starts at the least loaded host, and stops after this many hosts that meet all preferences. */
    private static final int ENOUGH = 32;

    /** A host that fits, with the numbers of the group's VMs in its zone and on it, and of the preferred labels that it lacks. */
    private record Candidate(
            HostView host, boolean losesMemory, int inZone, int members, int lacking, double freeShare) {}

    private static final Comparator<Candidate> BEST_FIRST = Comparator.comparing(Candidate::losesMemory)
            .thenComparingInt(Candidate::inZone)
            .thenComparingInt(Candidate::members)
            .thenComparingInt(Candidate::lacking)
            .thenComparingDouble(candidate -> -candidate.freeShare())
            .thenComparingInt(candidate -> candidate.host().vms())
            .thenComparing(candidate -> candidate.host().id());

    private final Map<String, HostView> byId = new HashMap<>();
    private final Map<String, String> idOfName = new HashMap<>();
    private final Map<String, Optional<String>> hostOfVolume = new HashMap<>();
    private final Map<String, String> hostOfVm = new HashMap<>();
    private final NavigableSet<HostView> open = new TreeSet<>(Comparator.comparingDouble(HostView::load)
            .thenComparingInt(HostView::vms)
            .thenComparing(HostView::id));

    private ZoneCounts zones;

    public Placer(List<HostView> hosts) {
        zones = ZoneCounts.of(hosts);
        for (HostView host : hosts) {
            byId.put(host.id(), host);
            idOfName.put(host.name(), host.id());
            if (host.closed().isEmpty()) {
                open.add(host);
            }
        }
    }

    /**
     * Places VMs in order, each after the reservations of the previous ones. A refused VM reserves nothing.
     *
     * @return a decision for each demand, in order
     */
    public static List<Decision> place(List<HostView> hosts, List<PlacementRequest> demands) {
        Placer placer = new Placer(hosts);
        List<Decision> decisions = new ArrayList<>();
        demands.forEach(demand -> decisions.add(placer.place(demand)));
        return decisions;
    }

    /** Places one VM and reserves its memory. */
    public Decision place(PlacementRequest asked) {
        String beside = hostOfVm.get(asked.rules().with());
        PlacementRequest demand = beside == null ? asked : asked.liking(Map.of(beside, PlacementRequest.BESIDE));
        HostView best =
                fitting(demand).stream().min(BEST_FIRST).map(Candidate::host).orElse(null);
        if (best == null) {
            Map<String, String> reasons = new TreeMap<>();
            byId.values().forEach(host -> obstacle(host, demand).ifPresent(why -> reasons.put(host.name(), why)));
            return new Decision.Refused(asked, reasons);
        }
        HostView after = best.with(demand);
        open.remove(best);
        open.add(after);
        byId.put(after.id(), after);
        demand.volumes().forEach(volume -> hostOfVolume.put(volume, Optional.of(after.id())));
        zones = zones.with(demand.group(), after);
        hostOfVm.put(demand.vm(), after.id());
        return new Decision.Placed(asked, best.id());
    }

    private List<Candidate> fitting(PlacementRequest demand) {
        String only = demand.host().isEmpty()
                ? demand.volumes().stream()
                        .flatMap(volume -> hostOf(volume).stream())
                        .findFirst()
                        .orElse(null)
                : idOfName.getOrDefault(demand.host(), "");
        List<Candidate> fitting = new ArrayList<>();
        for (String id : only == null ? demand.liking().keySet() : Set.of(only)) {
            if (byId.containsKey(id) && obstacle(byId.get(id), demand).isEmpty()) {
                fitting.add(rate(byId.get(id), demand));
            }
        }
        int flawless = only == null ? 0 : ENOUGH;
        for (Iterator<HostView> each = open.iterator(); flawless < ENOUGH && each.hasNext(); ) {
            HostView host = each.next();
            if (host.obstacle(demand).isEmpty()) {
                Candidate candidate = rate(host, demand);
                fitting.add(candidate);
                int flaws = candidate.inZone() + candidate.members() + candidate.lacking();
                flawless +=
                        flaws == 0 && !candidate.losesMemory() && !host.cpus().isOverloaded() ? 1 : 0;
            }
        }
        return fitting;
    }

    private Candidate rate(HostView host, PlacementRequest demand) {
        return new Candidate(
                host,
                !demand.resumesOn().test(host.id()),
                zones.beside(host, demand.group()),
                host.members(demand.group()),
                host.lacks(demand.rules().prefer()),
                freeShareAfter(host, demand));
    }

    private Optional<String> hostOf(String volume) {
        return hostOfVolume.computeIfAbsent(volume, name -> byId.values().stream()
                .filter(host -> host.volumes().contains(name))
                .map(HostView::id)
                .findFirst());
    }

    /** Returns why a host cannot take the VM; empty if it can. */
    public Optional<String> obstacle(HostView host, PlacementRequest demand) {
        for (String volume : new TreeSet<>(demand.volumes())) {
            String has = hostOf(volume).orElse(null);
            if (has != null && !has.equals(host.id())) {
                return Optional.of("does not have volume " + volume + ", which is on "
                        + byId.get(has).name());
            }
        }
        return host.obstacle(demand);
    }

    /** Returns the host's score: the fraction of its memory that stays free, plus its bonus, less 1 if its CPUs are overloaded. */
    private static double freeShareAfter(HostView host, PlacementRequest demand) {
        return (host.freeMib() - demand.mibOn().applyAsInt(host.id())) / (double) host.memoryMib()
                + demand.liking().getOrDefault(host.id(), 0.0)
                - (host.cpus().isOverloaded() ? 1 : 0);
    }
}
