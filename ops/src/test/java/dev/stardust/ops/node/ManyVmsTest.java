package dev.stardust.ops.node;

import static dev.stardust.testing.Eventually.await;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.node.member.NodeRuntime;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests a host with more VMs than fit in one message between nodes. */
@Tag("soak")
class ManyVmsTest {
    private static final int VMS = 1_000;
    private static final int LIMIT_S = 120;

    @TempDir
    Path directory;

    private EmbeddedNode start(int portBase) throws IOException {
        return EmbeddedNode.start(
                "--data",
                directory.toString(),
                "--name",
                "one",
                "--hypervisor",
                "qemu",
                "--port-base",
                Integer.toString(portBase));
    }

    private static VmEntry vm(String name) {
        ResolvedSpec spec = ResolvedSpec.builder()
                .name(name)
                .memoryMib(1)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of())
                .networks(List.of())
                .extras(MachineOptions.NONE)
                .hypervisor(Hypervisor.AUTO)
                .build();
        return VmEntry.builder().spec(spec).deployment("many").build();
    }

    private static void place(NodeRuntime member, int from) throws Exception {
        List<Op> ops = new ArrayList<>();
        for (int i = from; i < from + VMS / 4; i++) {
            String name = String.format("vm-%04d", i);
            ops.add(Kind.VMS.put(name, vm(name)));
            ops.add(Kind.PLACEMENTS.put(name, new Placement(member.identity().hostId(), 1)));
        }
        await(member.stateCache().change("placing VMs", state -> new Change<>(List.of(), ops, "")));
    }

    @Test
    void listsAllVmsWithTheStateThatTheirHostReports() throws Exception {
        int portBase = LocalCluster.freePortBase(1);
        try (EmbeddedNode node = start(portBase)) {
            await(node.ask(Nodes.INIT, null));
            for (int from = 0; from < VMS; from += VMS / 4) {
                place(node.service().member(), from);
            }
        }
        try (EmbeddedNode node = start(portBase)) {
            node.startIfMember();
            Vms.Vm[] vms = await(node.ask(Vms.LIST, null));
            long endNs = System.nanoTime() + TimeUnit.SECONDS.toNanos(LIMIT_S);
            while (List.of(vms).stream().anyMatch(vm -> vm.state().equals("unknown"))) {
                assertTrue(System.nanoTime() < endNs, () -> "the host does not tell of all its VMs");
                vms = await(node.ask(Vms.LIST, null));
            }
            assertEquals(VMS, vms.length);
            assertEquals("vm-0999", vms[VMS - 1].name());
            assertEquals("it was never started on this host", vms[VMS - 1].reason());
            long beginNs = System.nanoTime();
            await(node.ask(Vms.LIST, null));
            System.out.printf("listing %d VMs took %.1f ms%n", VMS, (System.nanoTime() - beginNs) / 1e6);
        }
    }
}
