package dev.stardust.scheduler;

import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.ring.Zones;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.HostLabels;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.Map;

/** A cluster state in memory, with hosts and test guests of one vCPU. */
public final class TestCluster {
    private KvState state = KvState.EMPTY;

    public TestCluster write(Op... ops) {
        state = state.apply(1, state.index() + 1, new Txn("t" + state.index(), List.of(), List.of(ops)))
                .state();
        return this;
    }

    public TestCluster host(String name, int cpus, int memoryMib) {
        return host(name, cpus, memoryMib, HostEntry.LEVEL);
    }

    public TestCluster host(String name, int cpus, int memoryMib, int level) {
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        return write(
                Kind.HOSTS.put(name, new HostEntry(name, address, memoryMib, cpus, null, false, level)),
                Kind.ALIVE.put(name, "boot"));
    }

    public TestCluster vm(String name, String host, int memoryMib) {
        return vm(entry(name, memoryMib), host);
    }

    public TestCluster vm(VmEntry vm, String host) {
        String name = vm.spec().name();
        return write(Kind.VMS.put(name, vm), Kind.PLACEMENTS.put(name, new Placement(host, 1)));
    }

    public TestCluster zone(String host, String zone) {
        return write(Kind.LABELS.put(host, new HostLabels(Map.of(Zones.LABEL, zone))));
    }

    /** Applies a transaction whose conditions must hold. */
    public TestCluster commit(Change<?> change) {
        KvState.Applied applied =
                state.apply(1, state.index() + 1, new Txn("t" + state.index(), change.when(), change.then()));
        assertTrue(applied.result().applied());
        state = applied.state();
        return this;
    }

    /** Returns a VM of a deployment that spreads its VMs, and that fails over. */
    public static VmEntry replica(String name, String deployment, int memoryMib) {
        return VmEntry.builder()
                .spec(entry(name, memoryMib).spec().toBuilder()
                        .spread(deployment)
                        .build())
                .deployment(deployment)
                .build()
                .under(RunPolicy.builder()
                        .restart(RunPolicy.Restart.ALWAYS)
                        .from(RunPolicy.Origin.IMAGE)
                        .build());
    }

    public static VmEntry mounting(VmEntry vm, String volume, boolean readOnly) {
        return vm.with(vm.spec().withVolumes(List.of(new VolumeMount(volume, "/data", readOnly, 64))));
    }

    public KvState state() {
        return state;
    }

    public static VmEntry entry(String name, int memoryMib) {
        ResolvedSpec spec = ResolvedSpec.builder()
                .name(name)
                .memoryMib(memoryMib)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of())
                .networks(List.of())
                .extras(MachineOptions.NONE)
                .spread("")
                .hypervisor(Hypervisor.AUTO)
                .build();
        return VmEntry.builder().spec(spec).build();
    }

    public ClusterState clusterState() {
        return ClusterState.of(state);
    }
}
