package dev.stardust.ops.cli.demo;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.VmSpec;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Covers the demo's form without root, which a test run as root would otherwise never see. */
class DemoNetworkTest {
    @Test
    void withoutRootTheServerIsBridgedAndNoVmJoinsAClusterNetwork() throws Exception {
        String yaml = DemoNetwork.BRIDGE.adapt(Files.readString(Path.of("../examples/linux.yaml")));

        List<VmSpec> vms = DeploymentSpec.parse("linux.yaml", yaml).vms();

        VmSpec server = vms.get(0);
        assertEquals(
                List.of("br0"),
                server.networks().stream().map(VmSpec.Network::bridge).toList());
        assertTrue(server.boot().args().endsWith(" stardust.ip=10.71.0.2/24,, norandmaps"), server.boot()::args);
        assertTrue(vms.stream().flatMap(vm -> vm.networks().stream()).allMatch(nic -> nic.cluster() == null));
    }
}
