package dev.stardust.scheduler.placement;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * Chooses the migrations that improve a cluster's balance. Has no side effects.
 *
 * <p>The goals are to reduce, in order of priority: VMs on hosts that their rules forbid, pairs of VMs of one group on
 * one host, missed preferred labels, and the sum of the squared host loads. Each migration improves one goal without
 * harming a higher one, so rebalancing terminates.
 */
public final class RebalancePlan {
    /** The smallest difference in load between two hosts that justifies a migration. */
    public static final double GAP = 0.2;

    /** The fixed cost of a migration, expressed in bytes. */
    private static final long LEAST_BYTES = 16 << 20;

    /** When only load matters, this many of the least loaded suitable hosts are considered as targets. */
    private static final int TARGETS = 8;

    /** A VM that may be migrated, the id of its host, and an estimate of the bytes to send. */
    public record Candidate(Demand demand, String host, long bytes) {}

    /** A migration between the hosts with these ids. */
    public record Step(String vm, String from, String to, long bytes, String why) {}

    private enum Reason {
        REQUIRED,
        SPREAD,
        PREFERRED,
        LOAD
    }

    private record Offer(Candidate vm, HostView from, HostView to, Reason reason, double gainPerByte) {}

    private static final Comparator<Offer> BEST = Comparator.comparing(Offer::reason)
            .thenComparingInt(offer ->
                    offer.reason() == Reason.LOAD ? offer.vm().demand().rules().priority() : 0)
            .thenComparingDouble(offer -> -offer.gainPerByte())
            .thenComparing(offer -> offer.vm().demand().vm());

    private RebalancePlan() {}

    /** Returns up to {@code most} migrations, best first. No VM moves twice. */
    public static List<Step> of(List<HostView> hosts, List<Candidate> candidates, int most) {
        Map<String, HostView> open = new TreeMap<>();
        hosts.stream().filter(host -> host.closed().isEmpty()).forEach(host -> open.put(host.id(), host));
        List<Candidate> left = new ArrayList<>(candidates);
        left.removeIf(vm -> !open.containsKey(vm.host()));
        List<Step> steps = new ArrayList<>();
        while (steps.size() < most) {
            List<HostView> emptiestFirst = open.values().stream()
                    .sorted(Comparator.comparingDouble(HostView::load))
                    .toList();
            Offer best = left.stream()
                    .flatMap(vm -> offers(vm, open.get(vm.host()), emptiestFirst))
                    .min(BEST)
                    .orElse(null);
            if (best == null) {
                break;
            }
            Demand demand = best.vm().demand();
            steps.add(new Step(
                    demand.vm(), best.from().id(), best.to().id(), best.vm().bytes(), why(best)));
            open.put(best.from().id(), best.from().without(demand));
            open.put(best.to().id(), best.to().with(demand));
            left.remove(best.vm());
        }
        return steps;
    }

    private static Stream<Offer> offers(Candidate vm, HostView from, List<HostView> emptiestFirst) {
        Demand demand = vm.demand();
        boolean content =
                from.lacks(demand.rules().require()) + from.lacks(demand.rules().prefer()) == 0
                        && from.members(demand.group()) <= 1;
        return emptiestFirst.stream()
                .takeWhile(to -> !content || from.load() - to.load() >= GAP)
                .filter(to -> !to.id().equals(from.id()) && to.obstacle(demand).isEmpty())
                .flatMap(to -> offer(vm, from, to).stream())
                .limit(content ? TARGETS : emptiestFirst.size());
    }

    private static Optional<Offer> offer(Candidate vm, HostView from, HostView to) {
        Demand demand = vm.demand();
        double gain = loadCost(from, 0)
                + loadCost(to, 0)
                - loadCost(from, -demand.mibOn().applyAsInt(from.id()))
                - loadCost(to, demand.mibOn().applyAsInt(to.id()));
        int pairs = Math.max(0, from.members(demand.group()) - 1) - to.members(demand.group());
        int labels =
                from.lacks(demand.rules().prefer()) - to.lacks(demand.rules().prefer());
        Reason reason;
        if (from.lacks(demand.rules().require()) > 0) {
            reason = Reason.REQUIRED;
        } else if (pairs != 0) {
            reason = pairs > 0 ? Reason.SPREAD : null;
        } else if (labels != 0) {
            reason = labels > 0 ? Reason.PREFERRED : null;
        } else {
            reason = gain > 0 && from.load() - to.load() >= GAP ? Reason.LOAD : null;
        }
        return Optional.ofNullable(reason)
                .map(found -> new Offer(vm, from, to, found, gain / (LEAST_BYTES + vm.bytes())));
    }

    private static double loadCost(HostView host, int moreMib) {
        double usedMib = (double) host.usedMib() + moreMib;
        return usedMib * usedMib / host.memoryMib();
    }

    private static String why(Offer offer) {
        HostView from = offer.from();
        HostView to = offer.to();
        String group = offer.vm().demand().group();
        return switch (offer.reason()) {
            case REQUIRED -> from.name() + " lacks labels that the VM requires";
            case SPREAD ->
                from.name() + " has " + from.members(group) + " VMs of " + group + ", and " + to.name() + " has "
                        + to.members(group);
            case PREFERRED -> to.name() + " has labels that the VM prefers";
            case LOAD ->
                from.name() + " has " + Math.round(100 * from.load()) + " % of its memory reserved, and " + to.name()
                        + " has " + Math.round(100 * to.load()) + " %";
        };
    }
}
