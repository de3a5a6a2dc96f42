package dev.stardust.ops.node;

import static dev.stardust.testing.Eventually.await;
import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Vms;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A node reports the faults of virtual devices in Stardust's own VMM. */
@Tag("kvm")
@Tag("soak")
class DeviceFaultsTest {

    @TempDir
    Path data;

    @Test
    void faultsOfAGuestThatAttacksItsDevicesAreShown() throws Exception {
        String port = Integer.toString(LocalCluster.freePortBase(1));
        try (EmbeddedNode node = EmbeddedNode.start(
                "--data", data.toString(), "--name", "one", "--hypervisor", "kvm", "--port-base", port)) {
            await(node.ask(Nodes.INIT, null));
            ObjectNode vm = JsonNodeFactory.instance.objectNode();
            vm.put("name", "attacker").put("memory", "32MiB").put("args", "attack_steps=300 disk_read=0");
            vm.put("rng", true).put("balloon", true).put("vsock", true);
            await(node.ask(Vms.RUN, vm));
            Path log = data.resolve("vms/attacker/serial.log");
            eventually(
                    Duration.ofMinutes(4),
                    () -> assertTrue(Files.readString(log).contains("attack over")));
            List<Vms.Device> shown = List.of(await(node.ask(Vms.DEVICES, null, "vm", "attacker")));
            assertTrue(shown.stream().mapToLong(Vms.Device::faults).sum() > 0, shown::toString);
            assertTrue(shown.stream().anyMatch(device -> device.name().equals("vsock")), shown::toString);
            assertTrue(Files.exists(log.resolveSibling("vsock.sock")));
        }
    }
}
