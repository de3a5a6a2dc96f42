package dev.stardust.ops.node.member;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.dataformat.cbor.CBORFactory;
import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.protocol.StableCborSerializer;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.VmEntry;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.serialization.Serialization;
import org.apache.pekko.serialization.SerializationExtension;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The messages of the last release and the stored values of earlier ones can be read, and keep every field. */
class StoredValuesTest {
    private static final ObjectMapper CBOR = new ObjectMapper(new CBORFactory());
    private static final ObjectMapper JSON = new ObjectMapper();

    @Test
    void messagesOfTheLastReleaseRoundTripWithAllTheirFields() throws Exception {
        ActorSystem system = WireSamples.system(NodeWireTypes.all());
        try {
            Serialization serialization = SerializationExtension.get(system);
            for (Map.Entry<String, String> then : recorded("messages-0.4.txt").entrySet()) {
                byte[] bytes = Base64.getDecoder().decode(then.getValue());
                Object message = serialization
                        .deserialize(bytes, StableCborSerializer.IDENTIFIER, then.getKey())
                        .get();
                byte[] today = serialization.serialize(message).get();
                assertEquals(List.of(), lost(then.getKey(), CBOR.readTree(bytes), CBOR.readTree(today)));
            }
        } finally {
            system.terminate();
        }
    }

    @Test
    void oldClusterStateValuesRoundTripWithAllTheirFields() throws IOException {
        Map<String, String> values = recorded("registry-0.1a.txt");
        ClusterState state = stateOf(values);
        assertEquals(2, state.vms().size());
        HostEntry host = state.hosts().get("a-67e3c593");
        assertTrue(host.isTooOld());
        for (Map.Entry<String, VmEntry> vm : state.vms().entrySet()) {
            String key = Kind.VMS.key(vm.getKey());
            assertEquals(
                    List.of(), lost(key, JSON.readTree(values.get(key)), JSON.readTree(Kind.VMS.write(vm.getValue()))));
        }
        assertEquals(
                List.of(),
                lost("host", JSON.readTree(values.get("hosts/a-67e3c593")), JSON.readTree(Kind.HOSTS.write(host))));
        assertTrue(state.find(Kind.IMAGES, "busybox").isPresent());
    }

    @Test
    void valuesOfLevel3KeepAllTheirFields() throws IOException {
        Map<String, String> golden = recorded("registry-level-3.txt");
        ClusterState state = stateOf(golden);
        Map<String, String> written = new LinkedHashMap<>();
        List.of(Kind.VMS, Kind.SNAPSHOTS, Kind.VOLUMES, Kind.VOLUME_SNAPSHOTS, Kind.ROLLOUTS, Kind.ROLLOUT_STEPS)
                .forEach(kind -> writeAll(state, kind, written));
        assertEquals(golden.keySet(), written.keySet());
        for (String key : golden.keySet()) {
            assertEquals(List.of(), lost(key, JSON.readTree(golden.get(key)), JSON.readTree(written.get(key))));
        }
    }

    private static ClusterState stateOf(Map<String, String> values) {
        List<Op> entries = new ArrayList<>();
        values.forEach((key, value) -> entries.add(new Op.Put(key, value)));
        return ClusterState.of(KvState.EMPTY
                .apply(1, 1, new Txn("recorded", List.of(), entries))
                .state());
    }

    private static <T> void writeAll(ClusterState state, Kind<T> kind, Map<String, String> to) {
        state.all(kind).forEach((name, value) -> to.put(kind.key(name), kind.write(value)));
    }

    @Test
    void aRecordOfLevel3KeepsAllItsFields(@TempDir Path directory) throws IOException {
        Path file = directory.resolve("vm.json");
        JsonNode golden = JSON.readTree(bytes("vm-level-3.json"));
        SealedJson.write(file, "stardust-vm", 1, golden);
        SealedJson.write(file, "stardust-vm", 1, SealedJson.read(file, "stardust-vm", 1, VmRecord.class));
        assertEquals(List.of(), lost("vm", golden, SealedJson.read(file, "stardust-vm", 1, JsonNode.class)));
    }

    @Test
    void readsAnOldVmRecord(@TempDir Path directory) throws IOException {
        Path file = directory.resolve("vm.json");
        Files.write(file, bytes("vm-0.1a.json"));
        VmRecord vm = SealedJson.read(file, "stardust-vm", 1, VmRecord.class);
        assertEquals("l1", vm.name());
        assertEquals(
                List.of("sh", "-c", "while true; do date; sleep 5; done"),
                vm.spec().workload().command());
    }

    /** Returns the paths of the values in {@code then} that are missing or different in {@code today}. */
    private static List<String> lost(String path, JsonNode then, JsonNode today) {
        List<String> lost = new ArrayList<>();
        if (then.isObject()) {
            then.properties()
                    .forEach(field -> lost.addAll(
                            lost(path + "." + field.getKey(), field.getValue(), today.path(field.getKey()))));
        } else if (then.isArray()) {
            for (int i = 0; i < then.size(); i++) {
                lost.addAll(lost(path + "[" + i + "]", then.get(i), today.path(i)));
            }
        } else if (!then.equals(today)) {
            lost.add(path + ": " + then + " is " + today);
        }
        return lost;
    }

    /** Reads a golden file in which each line has a name, a space and a value. */
    private static Map<String, String> recorded(String name) throws IOException {
        Map<String, String> recorded = new LinkedHashMap<>();
        for (String line :
                new String(bytes(name), StandardCharsets.UTF_8).lines().toList()) {
            String[] parts = line.split(" ", 2);
            recorded.put(parts[0], parts[1]);
        }
        return recorded;
    }

    private static byte[] bytes(String name) throws IOException {
        try (InputStream in = StoredValuesTest.class.getResourceAsStream("/upgrade/" + name)) {
            return in.readAllBytes();
        }
    }
}
