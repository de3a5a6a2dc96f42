package dev.stardust.scheduler.placement;

import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.ring.Zones;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostState;
import java.util.Collection;
import java.util.Comparator;
import java.util.IntSummaryStatistics;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * Works out whether the other hosts could take all VMs that can fail over, if any one host or any one zone were lost. It
 * places them as {@link FailoverPlan} would. Has no side effects.
 */
public final class LossPlan {
    /** What may be lost at once. */
    public enum Scope {
        HOST,
        ZONE;

        public String label() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    /**
     * A loss after which VMs would have no host.
     *
     * @param lost such as "host node-1" or "zone b"
     * @param mib the memory that those VMs need
     */
    public record Shortfall(String lost, List<String> vms, long mib) {
        /** Describes the loss and its consequence. */
        public String text() {
            return "the loss of " + lost + " would leave no capacity for " + vms.get(0)
                    + (vms.size() > 1 ? " and " + (vms.size() - 1) + " more" : "") + " (" + mib + " MiB)";
        }
    }

    private LossPlan() {}

    /** Returns the losses that would strand VMs, the worst first. */
    public static List<Shortfall> of(ClusterState state, Scope scope) {
        List<HostView> hosts = HostView.of(state);
        return domains(hosts, scope).stream()
                .map(lost -> shortfall(state, hosts, lost, nameOf(lost.get(0), scope)))
                .filter(shortfall -> !shortfall.vms().isEmpty())
                .sorted(Comparator.comparingLong(shortfall -> -shortfall.mib()))
                .toList();
    }

    /** Returns a host or zone whose loss would leave no majority of the voters alive, so that no VM could fail over. */
    public static Optional<String> holdingMajority(ClusterState state, Scope scope, List<String> voters) {
        long alive = voters.stream().filter(state.living()::contains).count();
        return domains(HostView.of(state), scope).stream()
                .filter(lost -> alive
                                - lost.stream()
                                        .filter(host -> voters.contains(host.id()) && host.state() == HostState.ALIVE)
                                        .count()
                        <= voters.size() / 2)
                .map(lost -> nameOf(lost.get(0), scope))
                .findFirst();
    }

    private static Collection<List<HostView>> domains(List<HostView> hosts, Scope scope) {
        return hosts.stream()
                .filter(host -> host.state() != HostState.DEAD)
                .sorted(Comparator.comparing(HostView::name))
                .collect(Collectors.groupingBy(
                        host -> scope == Scope.ZONE ? host.zone() : host.id(), LinkedHashMap::new, Collectors.toList()))
                .values();
    }

    private static String nameOf(HostView host, Scope scope) {
        String zone = scope == Scope.ZONE ? host.labels().get(Zones.LABEL) : null;
        return zone == null ? "host " + host.name() : "zone " + zone;
    }

    private static Shortfall shortfall(ClusterState state, List<HostView> hosts, List<HostView> lost, String name) {
        Set<String> ids = lost.stream().map(HostView::id).collect(Collectors.toSet());
        String first = lost.get(0).id();
        List<PlacementRequest> demands = ids.stream()
                .flatMap(host -> state.index().vmsOn(host).stream())
                .sorted()
                .map(state.vms()::get)
                .filter(state::failsOver)
                .map(vm -> PlacementRequest.of(state, vm, vm.spec().needs()))
                .sorted(PlacementRequest.placementOrder(first))
                .toList();
        List<HostView> others =
                hosts.stream().filter(host -> !ids.contains(host.id())).toList();
        List<PlacementRequest> stranded = demands.isEmpty() ? List.of() : refused(others, demands);
        if (stranded.isEmpty() && lost.size() > 1) {
            stranded = crowdedOut(others, demands, first);
        }
        return new Shortfall(
                name,
                stranded.stream().map(PlacementRequest::vm).toList(),
                stranded.stream().mapToLong(vm -> vm.mibOn().applyAsInt(first)).sum());
    }

    private static List<PlacementRequest> refused(List<HostView> hosts, List<PlacementRequest> demands) {
        return Placer.place(hosts, demands).stream()
                .filter(Decision.Refused.class::isInstance)
                .map(decision -> ((Decision.Refused) decision).demand())
                .toList();
    }

    /**
     * Returns the VMs that may find no host if the others are placed first. The leases of a zone's hosts expire one by one,
     * so their VMs fail over in any order. A VM is safe if the others are too small or too few to fill all its hosts.
     */
    private static List<PlacementRequest> crowdedOut(
            List<HostView> hosts, List<PlacementRequest> demands, String source) {
        IntSummaryStatistics all =
                demands.stream().mapToInt(vm -> vm.mibOn().applyAsInt(source)).summaryStatistics();
        return demands.stream()
                .filter(vm -> {
                    long otherMib = all.getSum() - vm.mibOn().applyAsInt(source);
                    long otherVms = all.getCount() - 1;
                    for (HostView host : hosts) {
                        if (host.obstacle(vm).isEmpty()) {
                            long blockingMib = host.freeMib() - vm.mibOn().applyAsInt(host.id()) + 1L;
                            otherMib -= blockingMib;
                            otherVms -= (blockingMib - 1) / Math.max(1, all.getMax()) + 1;
                            if (otherMib < 0 || otherVms < 0) {
                                return false;
                            }
                        }
                    }
                    return true;
                })
                .toList();
    }

    /**
     * Fails with REFUSED if a change would break the cluster setting {@code reserve}. A cluster that lacks its reserve
     * already accepts the changes that do not make it worse.
     *
     * @param what the action, such as "deploy web"
     */
    public static void requireReserve(ClusterState state, String what, Supplier<List<Op>> change) {
        if (!ClusterSetting.RESERVE.isOn(state)) {
            return;
        }
        Scope scope = Scope.valueOf(ClusterSetting.RESERVE.in(state).toUpperCase(Locale.ROOT));
        List<Shortfall> after = of(state.with(change.get()), scope);
        Map<String, Long> before = after.isEmpty()
                ? Map.of()
                : of(state, scope).stream().collect(Collectors.toMap(Shortfall::lost, Shortfall::mib));
        for (Shortfall shortfall : after) {
            if (shortfall.mib() > before.getOrDefault(shortfall.lost(), 0L)) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot " + what + ": " + shortfall.text()
                                + ". Add a host, use less memory, or run 'stardust cluster set reserve off'");
            }
        }
    }
}
