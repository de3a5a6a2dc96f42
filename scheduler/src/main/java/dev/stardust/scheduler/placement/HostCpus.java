package dev.stardust.scheduler.placement;

import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.CpuUseEntry;
import java.math.BigDecimal;
import java.util.Optional;

/**
 * The CPUs of a host as placement sees them.
 *
 * @param count the number of CPUs
 * @param allowedVcpus the limit from the cluster setting {@code cpu-ratio}
 * @param taken the reserved vCPUs, and the measured load of the VMs and of other programs
 */
public record HostCpus(int count, int allowedVcpus, CpuNeed taken) {
    /** The capacity of one CPU. */
    public static final int MILLICORES = 1_000;

    public static final HostCpus UNKNOWN = new HostCpus(1, Integer.MAX_VALUE, CpuNeed.NONE);

    /** Above this load, VMs move away. */
    private static final double OVERLOADED = 0.8;

    /** A move for load keeps its target below this, so that the target does not need relief next. */
    private static final double CEILING = 0.7;

    /** Above this load, VMs wait for CPUs all the time. It is then better to use a target fully. */
    private static final double SATURATED = 1.1;

    /** The load in millicores below which a VM counts as idle. */
    static final int NEGLIGIBLE = 50;

    static HostCpus of(ClusterState state, String host, CpuNeed ofVms) {
        int count = Math.max(1, state.hosts().get(host).cpus());
        int allowed = ClusterSetting.CPU_RATIO.isOn(state)
                ? new BigDecimal(ClusterSetting.CPU_RATIO.in(state))
                        .multiply(BigDecimal.valueOf(count))
                        .intValue()
                : Integer.MAX_VALUE;
        return new HostCpus(
                count,
                allowed,
                ofVms.plus(new CpuNeed(0, CpuUseEntry.of(state, host).other())));
    }

    /** Returns the CPUs with a VM added, or removed if {@code by} is -1. */
    HostCpus changed(CpuNeed vm, int by) {
        return new HostCpus(count, allowedVcpus, taken.plus(new CpuNeed(by * vm.vcpus(), by * vm.millicores())));
    }

    /** Returns the load as a fraction of the capacity. It exceeds 1 if VMs wait. */
    double load() {
        return taken.millicores() / ((double) count * MILLICORES);
    }

    boolean isOverloaded() {
        return load() > OVERLOADED;
    }

    /**
     * Returns whether a move for load may bring a VM here from that host.
     *
     * @param forCpu whether the purpose of the move is to reduce the source's CPU load
     */
    boolean hasCapacity(CpuNeed vm, HostCpus source, boolean forCpu) {
        double after = changed(vm, 1).load();
        if (vm.millicores() < NEGLIGIBLE) {
            return after <= Math.max(OVERLOADED, source.load());
        }
        return after <= (forCpu && source.load() > SATURATED ? 1 : CEILING);
    }

    /**
     * Returns why the host cannot take more vCPUs, as a phrase that follows its name. A VM that needs none fits even on a
     * host that is over its limit.
     */
    public Optional<String> obstacle(int vcpus) {
        return vcpus <= 0 || (long) taken.vcpus() + vcpus <= allowedVcpus
                ? Optional.empty()
                : Optional.of("has reserved " + taken.vcpus() + " of the " + allowedVcpus
                        + " vCPUs that the cluster setting cpu-ratio allows, and cannot take " + vcpus + " more");
    }
}
