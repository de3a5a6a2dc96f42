package dev.stardust.vm.spec.device;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.BooleanNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.node.TextNode;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class DeviceKindsTest {
    private static final DeviceSetup SETUP = new DeviceSetup() {
        @Override
        public Path directory() {
            return Path.of("/vm");
        }

        @Override
        public long memoryBytes() {
            return 64 << 20;
        }

        @Override
        public BlockBackend open(Path extents) {
            return (BlockBackend) Proxy.newProxyInstance(
                    getClass().getClassLoader(),
                    new Class<?>[] {BlockBackend.class},
                    (disk, method, arguments) -> null);
        }
    };

    private record Site(boolean ofQemu, boolean hasAgent) implements DeviceSite {
        @Override
        public Path directory() {
            return Path.of("/vm");
        }

        @Override
        public Path disc(String manifest) {
            return Path.of("/vm/" + manifest);
        }
    }

    private static Map<String, String> made(Site site, JsonNode wanted) throws IOException {
        Map<String, String> made = new LinkedHashMap<>();
        for (DeviceKind kind : DeviceKinds.ALL) {
            JsonNode settings = kind.made(wanted, site);
            if (settings != null) {
                made.put(kind.name(), settings.isObject() ? settings.toString() : settings.asText());
            }
        }
        return made;
    }

    private static QemuPart ofQemu(String name) throws IOException {
        return DeviceKinds.named(name).orElseThrow().ofQemu(TextNode.valueOf("/vm/cd"), SETUP);
    }

    @Test
    void guestWithAgentGetsTheDevicesThatTheAgentNeeds() throws IOException {
        assertEquals(Map.of(), made(new Site(false, false), null));
        assertEquals(
                Map.of("rng", "true", "vsock", "{\"agent\":\"/vm/vsock.sock\"}"), made(new Site(false, true), null));
        assertEquals(Map.of("rng", "true"), made(new Site(true, true), null));
        assertEquals(
                Map.of("rng", "x", "vsock", "/vm/vsock.sock", "balloon", "x", "cd", "/vm/x", "console", "x"),
                made(new Site(false, false), TextNode.valueOf("x")));
    }

    @Test
    void disabledDevicesAreDropped() {
        assertEquals(
                Map.of("rng", BooleanNode.TRUE),
                DeviceKinds.known(
                        Map.of("rng", BooleanNode.TRUE, "balloon", BooleanNode.FALSE, "new", BooleanNode.TRUE)));
        DeviceKind console = DeviceKinds.named("console").orElseThrow();
        assertNull(console.wanted("serial"));
        assertNull(console.wanted(null));
        assertEquals(BooleanNode.TRUE, console.wanted("virtio"));
    }

    /** Guests saved by an older version must find their devices at the same addresses. */
    @Test
    void qemuDeviceArgumentsAreStable() throws IOException {
        assertEquals(
                List.of("-device", "virtio-balloon-pci,id=balloon,free-page-reporting=on"),
                ofQemu("balloon").words());
        assertTrue(ofQemu("cd").words().contains("scsi-cd,bus=scsi.0,drive=cd,serial=cd"));
        assertTrue(ofQemu("console").words().contains("virtconsole,bus=serial-bus.0,nr=2,chardev=terminal"));
        assertTrue(ofQemu("rng").words().contains("virtio-rng-pci,rng=random"));
        assertThrows(MachineException.class, () -> ofQemu("vsock"));
    }

    @Test
    void qemuBalloonTargetIsTheRemainingMemory() throws IOException {
        List<String> told = new ArrayList<>();
        QemuPart.Commands monitor = (String command, ObjectNode arguments) -> told.add(command + arguments);
        ofQemu("balloon").control().tell(monitor, 16 << 20);
        assertEquals(List.of("balloon{\"value\":" + (48 << 20) + "}"), told);
        assertThrows(MachineException.class, () -> ofQemu("balloon").control().tell(monitor, 64 << 20));
        assertThrows(MachineException.class, () -> ofQemu("balloon").control().tell(monitor, -1));
        assertThrows(MachineException.class, () -> ofQemu("rng").control().tell(monitor, 1));
    }
}
