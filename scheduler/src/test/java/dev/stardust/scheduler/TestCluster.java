package dev.stardust.scheduler;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.cluster.registry.Txn;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Extras;
import java.util.List;

/** A cluster state in memory, with hosts and test guests of one vCPU. */
public final class TestCluster {
    private RegistryState state = RegistryState.EMPTY;

    public TestCluster write(Op... ops) {
        state = state.apply(1, state.index() + 1, new Txn("t" + state.index(), List.of(), List.of(ops)))
                .state();
        return this;
    }

    public TestCluster host(String name, int cpus, int memoryMib) {
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        return write(
                Kind.HOSTS.put(
                        name, new HostEntry(name, address, memoryMib, cpus, null, false, 2, true, HostEntry.LEVEL)),
                Kind.ALIVE.put(name, "boot"));
    }

    public TestCluster vm(String name, String host, int memoryMib) {
        return write(Kind.VMS.put(name, entry(name, memoryMib)), Kind.PLACEMENTS.put(name, new Placement(host, 1)));
    }

    public static VmEntry entry(String name, int memoryMib) {
        ResolvedSpec spec = new ResolvedSpec(
                name,
                memoryMib,
                Cpus.ONE,
                Boot.TEST_GUEST,
                List.of(),
                List.of(),
                Extras.NONE,
                null,
                null,
                null,
                false,
                "");
        return new VmEntry(spec, "", "", null, null);
    }

    public Picture picture() {
        return Picture.of(state);
    }
}
