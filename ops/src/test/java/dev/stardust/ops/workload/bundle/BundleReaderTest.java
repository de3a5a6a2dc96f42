package dev.stardust.ops.workload.bundle;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.vm.snapshot.bundle.PackedVm;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StoredState;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class BundleReaderTest {
    private static final PackedVm SAVED = PackedVm.of(
            ResolvedSpec.builder()
                    .name("web")
                    .cpus(Cpus.ONE)
                    .boot(Boot.TEST_GUEST)
                    .hypervisor(Hypervisor.KVM)
                    .memory("a".repeat(64))
                    .state("b".repeat(64))
                    .build(),
            "",
            false);

    private static ClusterState clusterAt(int level) {
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        return ClusterState.EMPTY.with(List.of(
                Kind.HOSTS.put("a", new HostEntry("a", address, 4096, 2, List.of(Hypervisor.KVM), false, level)),
                Kind.ALIVE.put("a", "boot")));
    }

    private static String importedState(PackedVm vm, boolean trusted) throws IOException {
        return new BundleReader.Opened(ClusterState.EMPTY, null, null, vm, trusted)
                .snapshot(null)
                .spec()
                .state();
    }

    @Test
    void anUntrustedBundleGivesOnlyItsDisksUntilAllHostsAreUpgraded() {
        ClusterState older = clusterAt(HostEntry.SAFE_DEFAULTS_LEVEL - 1);

        assertTrue(BundleReader.whyDisksOnly(SAVED, older, false).orElseThrow().contains("trusted signer"));
        assertEquals(Optional.empty(), BundleReader.whyDisksOnly(SAVED, older, true));
        assertEquals(Optional.empty(), BundleReader.whyDisksOnly(SAVED.disksAlone(), older, false));
        assertEquals(Optional.empty(), BundleReader.whyDisksOnly(SAVED, clusterAt(HostEntry.LEVEL), false));
    }

    @Test
    void everyImportedStateWithoutATrustedSignerIsMarked() throws IOException {
        assertTrue(StoredState.isUntrusted(importedState(SAVED, false)));
        assertEquals(SAVED.vm().state(), importedState(SAVED, true));
        assertNull(importedState(SAVED.disksAlone(), false));
    }
}
