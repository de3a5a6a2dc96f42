package dev.stardust.vm.state;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.VmLimits;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/** Pure functions that change the vCPUs, memory and hotplug limits in a VM's spec. */
public final class SizeEdits {
    private SizeEdits() {}

    /**
     * Returns the VM with that many vCPUs in total.
     *
     * @param socket the socket that gains or loses the difference; null to balance the sockets
     */
    public static ResolvedSpec withCpus(ResolvedSpec vm, int cpus, Integer socket) {
        Shape shape = vm.extras().shape();
        List<Integer> counts = new ArrayList<>(shape.cpusPerSocket(vm.cpus().count()));
        int difference = cpus - vm.cpus().count();
        if (socket != null) {
            adjust(vm, counts, socket, difference, 1, "socket", "vCPUs");
        } else {
            for (int i = 0; i < Math.abs(difference); i++) {
                int chosen = difference > 0
                        ? counts.indexOf(Collections.min(counts))
                        : counts.lastIndexOf(Collections.max(counts));
                counts.set(chosen, counts.get(chosen) + Integer.signum(difference));
            }
        }
        Shape even = shape.withSocketCpus(List.of());
        return shaped(
                vm.sized(cpus, vm.memoryMib()),
                even.cpusPerSocket(cpus).equals(counts) ? even : shape.withSocketCpus(counts));
    }

    /**
     * Returns the VM with that much memory in total.
     *
     * @param node the NUMA node that gains or loses the difference; null to grow node 0, or to shrink the last nodes
     *     first
     */
    public static ResolvedSpec withMemory(ResolvedSpec vm, int memoryMib, Integer node) {
        Shape shape = vm.extras().shape();
        List<Integer> sizes = new ArrayList<>(shape.memoryPerNode(vm.memoryMib()));
        int difference = memoryMib - vm.memoryMib();
        for (int last = sizes.size() - 1; node == null && difference < 0 && last > 0; last--) {
            int taken = Math.min(sizes.get(last), -difference);
            sizes.set(last, sizes.get(last) - taken);
            difference += taken;
        }
        adjust(vm, sizes, node == null ? 0 : node, difference, VmLimits.minMemoryMib(vm.extras()), "NUMA node", "MiB");
        if (sizes.stream().skip(1).anyMatch(mib -> mib % MachineLayout.MEMORY_UNIT_MIB != 0)) {
            throw invalid(
                    vm,
                    "the memory of a NUMA node changes in steps of " + MachineLayout.MEMORY_UNIT_MIB + " MiB. Use "
                            + (memoryMib + 1) + "MiB");
        }
        return shaped(
                vm.sized(vm.cpus().count(), memoryMib),
                shape.withNodeMemory(sizes.get(0) == memoryMib ? List.of() : sizes));
    }

    private static void adjust(
            ResolvedSpec vm,
            List<Integer> amounts,
            int index,
            int difference,
            int leastOfFirst,
            String part,
            String unit) {
        if (index < 0 || index >= amounts.size()) {
            ContainerRules.requireVm(vm, "choose a " + part + " of", "Omit --socket and --numa-node");
            throw invalid(
                    vm,
                    "it has no " + part + " " + index + ". "
                            + (amounts.size() == 1
                                    ? "Use 0, or create the VM with --sockets"
                                    : "Use 0 to " + (amounts.size() - 1)));
        }
        int spare = amounts.get(index) - (index == 0 ? leastOfFirst : 0);
        if (-difference > spare) {
            throw invalid(
                    vm,
                    part + " " + index + " can release only " + spare + " of its " + amounts.get(index) + " " + unit
                            + ", not " + -difference + ". Request a larger total");
        }
        amounts.set(index, amounts.get(index) + difference);
    }

    /** Returns the VM with these limits, and checks that its size is within them. A limit of 0 stays as it is. */
    public static ResolvedSpec withLimits(ResolvedSpec vm, int newMaxCpus, int newMaxMemoryMib) {
        Shape had = vm.extras().shape();
        int maxCpus = newMaxCpus == 0 ? had.maxCpus() : newMaxCpus;
        int maxMib = newMaxMemoryMib == 0 ? had.maxMemoryMib() : newMaxMemoryMib;
        if (maxCpus + maxMib > 0) {
            ContainerRules.requireVm(
                    vm, "set the hotplug limits of", "Omit them, and set its limits with --cpus and --memory");
        }
        if (vm.linux() == null && maxCpus + maxMib > 0) {
            throw invalid(vm, "only a VM that boots a Linux image has hotplug limits. Omit them");
        }
        if (maxCpus % had.sockets() != 0) {
            throw invalid(vm, "maxCpus must be a multiple of its " + had.sockets() + " sockets");
        }
        int neededCpus = Collections.max(had.cpusPerSocket(vm.cpus().count())) * had.sockets();
        if (neededCpus > VmLimits.MAX_CPUS) {
            throw invalid(
                    vm,
                    "each of its sockets holds at most " + VmLimits.MAX_CPUS / had.sockets() + " vCPUs. Request fewer");
        }
        List<String> exceeded = new ArrayList<>();
        String options = "";
        if (maxCpus != 0 && neededCpus > maxCpus) {
            if (newMaxCpus != 0) {
                throw invalid(vm, "its largest socket needs a maxCpus of at least " + neededCpus);
            }
            exceeded.add("maxCpus of " + maxCpus
                    + (had.sockets() == 1 ? "" : " (" + maxCpus / had.sockets() + " per socket)"));
            options += " --max-cpus " + neededCpus;
        }
        if (maxMib != 0 && vm.memoryMib() > maxMib) {
            exceeded.add("maxMemory of " + maxMib + " MiB");
            options += " --max-memory " + vm.memoryMib() + "MiB";
        }
        if (!exceeded.isEmpty()) {
            throw ClusterException.detailed(
                    ErrorCode.CONFLICT,
                    "cannot update VM " + vm.name() + ": it would exceed its " + String.join(" and ", exceeded) + ". "
                            + ResizeEntry.RESTART_ADVICE + " (add" + options + ")",
                    new ErrorDetail(ErrorDetail.Kind.RESTART_NEEDED, options.strip()));
        }
        return shaped(vm, had.toBuilder().maxCpus(maxCpus).maxMemoryMib(maxMib).build());
    }

    static ResolvedSpec shaped(ResolvedSpec vm, Shape shape) {
        return vm.withExtras(vm.extras().withShape(shape));
    }

    private static ClusterException invalid(ResolvedSpec vm, String why) {
        return new ClusterException(ErrorCode.USAGE, "cannot update VM " + vm.name() + ": " + why);
    }
}
