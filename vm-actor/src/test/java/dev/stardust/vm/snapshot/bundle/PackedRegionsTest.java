package dev.stardust.vm.snapshot.bundle;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class PackedRegionsTest {
    private static final String KEY = "5a".repeat(32);

    private final BundleSample sample = new BundleSample();
    private final String manifest;
    private final String json;
    private final PackedVm packed;

    @TempDir
    Path directory;

    /** Spells out the stored form of the fields. */
    PackedRegionsTest() throws IOException {
        manifest = sample.content(9, 3, 100);
        json = PackedVm.of(sample.vm(1, 1, 10), "2026", false)
                .json()
                .replace("\"made\":", "\"regionsKey\":\"" + KEY + "\",\"made\":")
                .replace(
                        "\"volumes\":[]",
                        "\"volumes\":[],\"persistentMemory\":{\"sizeMib\":8,\"maxMib\":16,\"saveEveryS\":5,"
                                + "\"content\":{\"sequence\":4294967296,\"manifest\":\"" + manifest + "\"}}");
        packed = PackedVm.ofJson(json, "x");
    }

    private void write(Path file, PackedVm vm, char[] password) throws IOException {
        BundleWriter.write(
                file,
                vm,
                ids -> ChunkBatch.answer(ChunkBatch.asked(ids), sample),
                new BundleWriter.Options(1, password, null),
                Progress.NONE);
    }

    @Test
    void anImportWrapsTheKeyAlsoWhenTheMemoryIsDropped() throws IOException {
        KeyWrapper keys = new KeyWrapper() {
            @Override
            public String wrap(byte[] key, String context) {
                assertEquals(KEY, HexFormat.of().formatHex(key));
                return "wrapped for " + context;
            }

            @Override
            public byte[] unwrap(String wrapped, String context) {
                throw new AssertionError("an import must not unwrap any key");
            }
        };
        PackedVm read = PackedVm.ofJson(packed.json(), "x").disksAlone().withSecrets(Map.of());
        ResolvedSpec imported = read.importedWith(keys);
        assertEquals(
                new StoredSave(manifest, "wrapped for " + manifest, 1L << 32, null),
                imported.extras().regions());
        assertTrue(read.chunks(sample).contains(ChunkId.ofHex(manifest)));
        assertFalse((imported + " " + read).contains(KEY));
        assertFalse(PackedVm.of(imported, "", false).json().contains("wrapped"));
    }

    @Test
    void regionsAreWrittenOnlyEncryptedAndWithTheirKey() {
        Path file = directory.resolve("web.smolmachine");
        assertThrows(BundleException.class, () -> write(file, packed, null));
        assertThrows(BundleException.class, () -> write(file, packed.withoutRegionsKey(), BundleSample.PASSWORD));
        assertTrue(Files.notExists(file));
    }

    @Test
    void regionsAreReadOnlyEncryptedAndWithTheirKey() throws IOException {
        BundleKey key = BundleKey.ofHex("00".repeat(32));
        assertEquals(packed, read(packed, key));
        assertThrows(BundleException.class, () -> read(packed, null));
        assertThrows(BundleException.class, () -> read(packed.withoutRegionsKey(), key));
    }

    private static PackedVm read(PackedVm vm, BundleKey key) throws IOException {
        byte[] text = vm.json().getBytes(StandardCharsets.UTF_8);
        ByteBuffer contents = ByteBuffer.allocate(4 + text.length)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putInt(text.length)
                .put(text);
        return new BundleContents(null, contents.array(), key, BundleFormat.HEADER_BYTES).vm();
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "4294967296|4294967297",
                "4294967296|-1",
                "4294967296|1,\"key\":\"wrapped by the cluster\"",
                "4294967296|1,\"approved\":\"\\n\"",
                "4294967296,\"manifest\":\"|1,\"manifest\":\"../",
                "\"regionsKey\":\"5a|\"regionsKey\":\"",
                "\"maxMib\":16|\"maxMib\":2147483647",
                "\"linux\":|\"other\":",
                "\"persistentMemory\":|\"other\":",
            })
    void rejectsHostileDescriptions(String valid, String hostile) {
        String changed = json.replace(valid, hostile);
        assertNotEquals(json, changed);
        assertThrows(BundleException.class, () -> PackedVm.ofJson(changed, "x"));
    }

    @Test
    void onlyAVmThatBootsMayLackItsRegions() throws IOException {
        for (StoredSave none : new StoredSave[] {null, StoredSave.EMPTY}) {
            PackedVm vm = packed.withRegions(none);
            assertThrows(BundleException.class, () -> PackedVm.ofJson(vm.json(), "x"));
            assertEquals(vm.disksAlone(), PackedVm.ofJson(vm.disksAlone().json(), "x"));
        }
    }

    @Test
    void theSizeOfTheSaveIsBounded() throws IOException {
        long limit = (2L * 16 + 64) << 20;
        assertFalse(withSaveOf(limit).chunks(sample).isEmpty());
        PackedVm larger = withSaveOf(limit + 1);
        assertThrows(IOException.class, () -> larger.chunks(sample));
    }

    private PackedVm withSaveOf(long bytes) throws IOException {
        return packed.withRegions(new StoredSave(
                ManifestStore.write(Manifest.builder(bytes).build(), sample).hex(), null, 1, null));
    }
}
