package dev.stardust.vm.machine;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import org.junit.jupiter.api.Test;

final class BootCacheTest {
    private static ResolvedSpec on(String manifest) {
        List<ResolvedSpec.Disk> disks = List.of(new ResolvedSpec.Disk(manifest, false, null));
        return ResolvedSpec.builder()
                .name("web")
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(disks)
                .networks(List.of())
                .extras(MachineOptions.NONE)
                .spread("")
                .hypervisor(Hypervisor.AUTO)
                .build();
    }

    private static boolean mayShareBoot(VmEntry entry) {
        Txn txn = new Txn("all", List.of(), List.of(Kind.VMS.put("web", entry)));
        return BootCache.mayShareBoot(
                ClusterState.of(KvState.EMPTY.apply(1, 1, txn).state()), "web");
    }

    @Test
    void aVmOnItsOwnSavedDisksUsesNoCachedBoot() {
        VmEntry created = VmEntry.builder().spec(on("image")).build();
        VmEntry moved = created.back(on("saved"), "");

        assertTrue(mayShareBoot(created));
        assertFalse(mayShareBoot(moved), "a cached boot would replace its machine id");
        assertTrue(mayShareBoot(moved.asMade()), "a reset returns it to its image");
    }
}
