package dev.stardust.vm.spec;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.node.BooleanNode;
import com.fasterxml.jackson.databind.node.TextNode;
import dev.stardust.vm.state.Json;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class MachineOptionsTest {
    private static final String NONE =
            "{\"rng\":false,\"vsock\":false,\"balloon\":false,\"terminal\":false,\"volumes\":[]}";
    private static final String ALL = "{\"rng\":true,\"vsock\":true,\"balloon\":false,\"cd\":\"iso\",\"terminal\":true,"
            + "\"volumes\":[{\"name\":\"v\",\"path\":\"/p\",\"readOnly\":true,\"sizeMib\":64}]}";

    /** Deploys compare digests of this JSON. */
    @Test
    void storedJsonIsStable() {
        assertEquals(NONE, Json.write(MachineOptions.NONE));
        MachineOptions all = Json.read(ALL, MachineOptions.class);
        assertEquals(ALL, Json.write(all));
        assertEquals(
                Map.of(
                        "rng",
                        BooleanNode.TRUE,
                        "vsock",
                        BooleanNode.TRUE,
                        "cd",
                        TextNode.valueOf("iso"),
                        "terminal",
                        BooleanNode.TRUE),
                all.devices());
        assertEquals(List.of("v"), all.volumes().stream().map(VolumeMount::name).toList());
    }

    @Test
    void toleratesMissingAndUnknownFields() {
        assertEquals(MachineOptions.NONE, Json.read(NONE, MachineOptions.class));
        assertEquals(MachineOptions.NONE, Json.read("{}", MachineOptions.class));
        assertEquals(MachineOptions.NONE, Json.read("{\"cd\":null,\"gpu\":{\"memory\":8}}", MachineOptions.class));
    }

    @Test
    void discNameResolvesToItsManifest() {
        assertNull(MachineOptions.NONE.cd());
        assertFalse(MachineOptions.NONE.vsock());
        MachineOptions named = MachineOptions.NONE.withCd("iso").withCd("abcd");
        assertEquals("abcd", named.cd());
        assertTrue(named.withVolumes(List.of()).equals(named));
    }
}
