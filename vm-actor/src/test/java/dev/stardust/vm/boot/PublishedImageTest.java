package dev.stardust.vm.boot;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.registry.published.DistributionException;
import dev.stardust.chunk.registry.published.NameFile;
import dev.stardust.vm.snapshot.bundle.Signer;
import dev.stardust.vm.snapshot.bundle.SigningKey;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.KernelEntry;
import dev.stardust.vm.state.Kernels;
import dev.stardust.vm.state.StoredFile;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PublishedImageTest {
    private static final String ID = "ab".repeat(32);
    private static final KernelEntry KERNEL = new KernelEntry("6.1", new StoredFile(ID, 1, ID), null, null);
    private static final String GOLDEN =
            """
            {"disk":"ID","sha256":"ID","boot":{"root":"/dev/vda","rootType":"ext4","init":"agent","args":"",\
            "workload":{"command":["sh"],"variables":{"A":"b"},"folder":"/srv","user":"ann","secrets":{},\
            "terminal":false,"input":false,"entrypoint":1,"setup":{"stopSignal":3}}},\
            "kernel":{"version":"6.1","image":{"manifest":"ID","sizeBytes":1,"sha256":"ID"}},\
            "bootSet":"ID","steps":[{"by":"RUN x"}]}"""
                    .replace("ID", ID);

    private static PublishedImage parse(String json) throws IOException {
        return PublishedImage.parse(Json.read(json, JsonNode.class), "app");
    }

    @Test
    void goldenSettingsRoundTrip() throws IOException {
        assertEquals(GOLDEN, Json.write(parse(GOLDEN)));
    }

    @Test
    void settingsCannotNameHostFiles() {
        assertThrows(DistributionException.class, () -> parse(GOLDEN.replace("{}", "{\"key\":\"/srv/key\"}")));
        assertThrows(DistributionException.class, () -> parse(GOLDEN.replace("manifest\":\"aba", "manifest\":\"../")));
    }

    @Test
    void kernelIsPulledOnlyIfTheClusterNeedsIt() throws IOException {
        KernelEntry other = new KernelEntry("5", new StoredFile("cd".repeat(32), 1, ID), null, "");
        Kernels withOther = new Kernels(Map.of("linux", other), "linux");
        assertEquals(List.of(), parse(GOLDEN).adaptedTo(withOther).bootFileIds());
        assertEquals(KERNEL, parse(GOLDEN).adaptedTo(Kernels.NONE).kernel());

        PublishedImage named = parse(GOLDEN.replace("{\"root\"", "{\"kernel\":\"linux\",\"root\""));
        assertTrue(named.adaptedTo(withOther).boot().kernel().startsWith("pulled-"));
        PublishedImage shared = named.adaptedTo(new Kernels(Map.of("mine", KERNEL), null));
        assertEquals("mine", shared.boot().kernel());
        assertNull(shared.kernel());
    }

    @Test
    void signatureCoversTheNameAndTheManifest(@TempDir Path directory) throws IOException {
        SigningKey key = SigningKey.make(directory.resolve("key"), "alice");
        List<Signer> trusted = List.of(key.signer());
        NameFile file = key.sign(new NameFile("app", ChunkId.ofHex(ID)));
        assertEquals(Optional.of(key.signer()), Signer.ofImage(file, trusted));
        assertEquals(Optional.empty(), Signer.ofImage(file, List.of()));
        assertEquals(Optional.empty(), Signer.ofImage(new NameFile("app", file.manifest()), trusted));
        for (NameFile changed : List.of(
                new NameFile("other", file.manifest(), file.signer(), file.signature()),
                new NameFile("app", ChunkId.ZERO, file.signer(), file.signature()))) {
            assertThrows(DistributionException.class, () -> Signer.ofImage(changed, trusted));
        }
    }

    @Test
    void mutatedSettingsAreRejectedOrUsable() {
        JsonNode values =
                Json.read("[null, -1, 1e99, true, \"\", \"x\", [], [null], {}, {\"a\":null}]", JsonNode.class);
        List<String> fields = Pattern.compile("\"(\\w+)\":")
                .matcher(GOLDEN)
                .results()
                .map(match -> match.group(1))
                .toList();
        long seed = Long.getLong("stardust.fuzz.seed", 37);
        Random random = new Random(seed);
        int rejected = 0;
        for (int i = 0; i < 3000; i++) {
            JsonNode json = Json.read(GOLDEN, JsonNode.class);
            String field = fields.get(random.nextInt(fields.size()));
            ((ObjectNode) json.findParent(field))
                    .set(random.nextInt(9) == 0 ? "own" : field, values.get(random.nextInt(values.size())));
            try {
                PublishedImage image = PublishedImage.parse(json, "app").adaptedTo(Kernels.NONE);
                assertTrue(image.bootFileIds().stream().allMatch(image.diskId()::equals));
                if (image.boot() != null && image.boot().workload() != null) {
                    assertEquals(
                            Map.of(),
                            Workload.OF_IMAGE.over(image.boot().workload()).secrets());
                }
            } catch (DistributionException e) {
                rejected++;
            } catch (RuntimeException e) {
                throw new AssertionError("seed " + seed + ": " + json, e);
            }
        }
        assertTrue(rejected > 1000 && rejected < 3000, rejected + " rejected");
    }
}
