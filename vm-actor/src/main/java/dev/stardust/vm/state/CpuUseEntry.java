package dev.stardust.vm.state;

import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * A host's smoothed CPU load, under the cluster state key {@code cpu-use/ID}. It expires with the host's lease. All
 * figures are in millicores, that is, thousandths of one CPU.
 *
 * @param other the load of everything that is not listed
 * @param vms the busiest VMs, including those that have just left
 */
public record CpuUseEntry(int other, Map<String, Use> vms) {
    public static final CpuUseEntry NONE = new CpuUseEntry(0, Map.of());

    /** The CPU time that a VM got, and the time that it waited for a CPU. */
    public record Use(int used, int waiting) {
        public static final Use NONE = new Use(0, 0);

        /** Returns what the VM would use on an idle host. */
        public int wanted() {
            return used + waiting;
        }
    }

    public CpuUseEntry {
        vms = Map.copyOf(vms);
    }

    public int wanted(String vm) {
        return vms.getOrDefault(vm, Use.NONE).wanted();
    }

    /** Returns a host's last report. */
    public static CpuUseEntry of(ClusterState state, String host) {
        return state.find(Kind.CPU_USE, host).orElse(NONE);
    }

    /** Returns a VM's load. The report of its previous host counts until its new host lists it. */
    public static Use ofVm(ClusterState state, String vm) {
        return Stream.of(
                        state.find(Kind.PLACEMENTS, vm).map(Placement::host),
                        state.find(Kind.ARRIVALS, vm).map(ArrivalEntry::from))
                .flatMap(Optional::stream)
                .map(host -> of(state, host).vms.get(vm))
                .filter(Objects::nonNull)
                .findFirst()
                .orElse(Use.NONE);
    }
}
