package dev.stardust.chaos.bench.cluster;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.scheduler.load.CpuReport;
import dev.stardust.scheduler.placement.HostCpus;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.rollout.DeploymentPlan;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.CpuUseEntry;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.concurrent.TimeUnit;

/** The cluster state of simulated hosts and VMs, in both forms that a leader keeps in memory. */
final class SimulatedCluster {
    static final int HOSTS = 100;
    private static final int HOST_CPUS = 256;
    private static final int HOST_MIB = 1 << 20;
    private static final int VM_MIB = 512;
    private static final int VMS_PER_DEPLOYMENT = 50;

    private KvState state = KvState.EMPTY;
    private ClusterState clusterState = ClusterState.EMPTY;
    private int oldest;
    private int next;

    /** Spreads the VMs evenly over the hosts, each of which reports the CPU load of its VMs. */
    SimulatedCluster(int vms) {
        for (int host = 0; host < HOSTS; host++) {
            HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
            apply(List.of(
                    Kind.HOSTS.put(
                            hostId(host),
                            new HostEntry("host-" + host, address, HOST_MIB, HOST_CPUS, null, true, HostEntry.LEVEL)),
                    Kind.ALIVE.put(hostId(host), "boot")));
        }
        for (; next < vms; next++) {
            String deployment = "app-" + next / VMS_PER_DEPLOYMENT;
            apply(adding(entry(next, deployment), hostId(next % HOSTS)));
        }
        for (int host = 0; host < HOSTS; host++) {
            reportLoad(hostId(host), new SplittableRandom(host));
        }
    }

    private void reportLoad(String host, SplittableRandom random) {
        Map<String, CpuUseEntry.Use> uses = new HashMap<>();
        clusterState.index().vmsOn(host).forEach(vm -> uses.put(vm, new CpuUseEntry.Use(random.nextInt(400), 0)));
        int idle = HOST_CPUS * HostCpus.MILLICORES
                - uses.values().stream().mapToInt(CpuUseEntry.Use::used).sum();
        // A report with too little load would not be stored, so the smaller cluster would have none.
        CpuUseEntry report = new CpuReport(host)
                .add(clusterState, new CpuReport.Sample(TimeUnit.DAYS.toMillis(1), idle, uses))
                .orElseGet(() -> new CpuUseEntry(0, uses));
        apply(List.of(Kind.CPU_USE.put(host, report)));
    }

    /**
     * Plans a new VM and applies the result, and returns the nanoseconds that this took. The oldest VM is then removed,
     * so that the cluster keeps its size.
     */
    long placeOne() {
        VmEntry vm = entry(next++, "");
        long beganNs = System.nanoTime();
        DeploymentPlan plan = DeploymentPlan.of(clusterState, "", List.of(vm), DeployOptions.CAREFUL);
        apply(adding(vm, plan.changes().get(0).host()));
        long tookNs = System.nanoTime() - beganNs;
        String removed = name(oldest++);
        apply(List.of(Kind.VMS.delete(removed), Kind.PLACEMENTS.delete(removed)));
        return tookNs;
    }

    ClusterState clusterState() {
        return clusterState;
    }

    private static VmEntry entry(int n, String deployment) {
        ResolvedSpec spec = ResolvedSpec.builder()
                .name(name(n))
                .memoryMib(VM_MIB)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .build()
                .withId(UUID.randomUUID().toString().replace("-", ""));
        return VmEntry.builder().spec(spec).deployment(deployment).host("").build();
    }

    private static List<Op> adding(VmEntry vm, String host) {
        String name = vm.spec().name();
        return List.of(Kind.PLACEMENTS.put(name, new Placement(host, 1)), Kind.VMS.put(name, vm));
    }

    private static String name(int vm) {
        return "vm-" + vm;
    }

    private static String hostId(int host) {
        return "host-%d-%08x".formatted(host, host);
    }

    private void apply(List<Op> ops) {
        state = state.apply(1, state.index() + 1, new Txn(UUID.randomUUID().toString(), List.of(), ops))
                .state();
        clusterState = clusterState.with(ops);
    }
}
