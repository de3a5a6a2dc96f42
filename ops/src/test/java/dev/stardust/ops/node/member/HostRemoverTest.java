package dev.stardust.ops.node.member;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.security.keys.KeyEntries;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.state.MirrorEntry.Copy;
import dev.stardust.vm.state.MirrorEntry.State;
import dev.stardust.vm.state.MoveEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VolumeEntry;
import java.util.List;
import org.junit.jupiter.api.Test;

class HostRemoverTest {
    @Test
    void rejectsRemovingTheLastHostWithTheClusterKey() {
        List<Op> ops = List.of(
                new Op.Put(KeyEntries.ID, "\"1\""),
                new Op.Put(KeyEntries.of("a"), "\"holds 1\""),
                new Op.Put(KeyEntries.of("b"), "\"holds 1\""),
                new Op.Put(KeyEntries.of("c"), "\"requests x\""));
        KvState both = KvState.EMPTY.apply(1, 1, new Txn("all", List.of(), ops)).state();
        HostRemover.requireOtherKeyHolder(both, "a", "alpha", "");

        KvState one = both.apply(1, 2, new Txn("rm", List.of(), HostRemover.forgetting(ClusterState.of(both), "b")))
                .state();
        assertThrows(ClusterException.class, () -> HostRemover.requireOtherKeyHolder(one, "a", "alpha", ""));
        HostRemover.requireOtherKeyHolder(one, "c", "gamma", "");
    }

    @Test
    void rejectsRemovingAStandbyThatAloneHasTheLatestWrites() {
        HostEntry host =
                new HostEntry("beta", HostAddress.ofPortBase("127.0.0.1", 7700), 1024, 2, null, false, HostEntry.LEVEL);
        List<Copy> copies = List.of(new Copy("1", "a", State.STALE), new Copy("2", "b", State.IN_SYNC));
        List<Op> ops = List.of(
                Kind.HOSTS.put("a", host),
                Kind.HOSTS.put("b", host),
                Kind.VOLUMES.put("rows", new VolumeEntry("a", 64)),
                Kind.MIRRORS.put("rows", MirrorEntry.of(0, 1, "2", "b").with(2, copies, null)));
        ClusterState state = ClusterState.of(
                KvState.EMPTY.apply(1, 1, new Txn("all", List.of(), ops)).state());

        ClusterException refusal =
                assertThrows(ClusterException.class, () -> HostRemover.requireOtherCopies(state, "b"));
        assertTrue(refusal.getMessage().contains("the latest writes of volume rows"), refusal::getMessage);
        HostRemover.requireOtherCopies(state, "a");
    }

    @Test
    void rejectsRemovingAHostWhereAMigratingVmMayRun() {
        ResolvedSpec spec = ResolvedSpec.builder()
                .name("web")
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of())
                .networks(List.of())
                .extras(MachineOptions.NONE)
                .spread("")
                .hypervisor(Hypervisor.AUTO)
                .build();
        List<Op> ops = List.of(
                Kind.HOSTS.put(
                        "b",
                        new HostEntry(
                                "beta",
                                HostAddress.ofPortBase("127.0.0.1", 7700),
                                1024,
                                2,
                                null,
                                false,
                                HostEntry.LEVEL)),
                Kind.VMS.put("web", VmEntry.builder().spec(spec).build()),
                Kind.MIGRATIONS.put("web", new MoveEntry("m1", "b", "open")));
        ClusterState state = ClusterState.of(
                KvState.EMPTY.apply(1, 1, new Txn("all", List.of(), ops)).state());

        ClusterException refusal =
                assertThrows(ClusterException.class, () -> HostRemover.requireNoMigratingVmRuns(state, "b"));
        assertTrue(refusal.getMessage().matches("VM web was migrating to beta .*--force"), refusal::getMessage);
        HostRemover.requireNoMigratingVmRuns(state, "another");
    }
}
