package dev.stardust.vm.worker.mirror;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.worker.mirror.MirrorMessage.Checkpoint;
import dev.stardust.vm.worker.mirror.MirrorMessage.Clean;
import dev.stardust.vm.worker.mirror.MirrorMessage.Compare;
import dev.stardust.vm.worker.mirror.MirrorMessage.Differs;
import dev.stardust.vm.worker.mirror.MirrorMessage.Digest;
import dev.stardust.vm.worker.mirror.MirrorMessage.Failed;
import dev.stardust.vm.worker.mirror.MirrorMessage.Fetch;
import dev.stardust.vm.worker.mirror.MirrorMessage.Flush;
import dev.stardust.vm.worker.mirror.MirrorMessage.Hello;
import dev.stardust.vm.worker.mirror.MirrorMessage.Mark;
import dev.stardust.vm.worker.mirror.MirrorMessage.Opened;
import dev.stardust.vm.worker.mirror.MirrorMessage.Refusal;
import dev.stardust.vm.worker.mirror.MirrorMessage.Regions;
import dev.stardust.vm.worker.mirror.MirrorMessage.Released;
import dev.stardust.vm.worker.mirror.MirrorMessage.Repair;
import dev.stardust.vm.worker.mirror.MirrorMessage.Survey;
import dev.stardust.vm.worker.mirror.MirrorMessage.Synced;
import dev.stardust.vm.worker.mirror.MirrorMessage.Welcome;
import dev.stardust.vm.worker.mirror.MirrorMessage.Write;
import dev.stardust.vm.worker.mirror.MirrorMessage.Zero;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.BitSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Checks the entry, the dirty regions and the messages of mirrors against their first version. */
class MirrorFormatTest {
    private static final String ID = "0123456789abcdef".repeat(2);
    private static final int REGIONS = 5000;

    private static final List<MirrorMessage> MESSAGES = List.of(
            new Write(1, new byte[] {2, 3}),
            new Flush(1, 2, true),
            new Synced(1, 2),
            new Released(1),
            new Zero(1, 2),
            new Digest(1, 2),
            new Compare(1, 2, new byte[] {3}),
            new Differs(1, 2, 3),
            new Fetch(1, 2, 3),
            new Repair(1, 2, new byte[] {3}),
            new Survey(1, true),
            new Regions(1, "o", bits(0), bits(9)),
            new Mark(bits(1)),
            new Checkpoint(),
            new Clean(),
            new Opened(1, "o", 2),
            new Failed(),
            new Hello("m", "c", 1, true, false, 2, "o"),
            new Welcome(true),
            new Refusal("no"));

    @TempDir
    Path directory;

    private static BitSet bits(int... numbers) {
        BitSet bits = new BitSet();
        Arrays.stream(numbers).forEach(bits::set);
        return bits;
    }

    private static byte[] golden(String name) throws IOException {
        try (InputStream in = MirrorFormatTest.class.getResourceAsStream("/golden/mirror-v1/" + name)) {
            return in.readAllBytes();
        }
    }

    private static byte[] encode(MirrorMessage message) throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        MirrorCodec.write(message, new DataOutputStream(bytes));
        return bytes.toByteArray();
    }

    private static MirrorMessage decode(byte[] bytes) throws IOException {
        return MirrorCodec.read(new DataInputStream(new ByteArrayInputStream(bytes)));
    }

    @Test
    void theEntryKeepsItsForm() {
        String json = "{\"generation\":7,\"primary\":\"a\",\"minCopies\":2,\"copies\":[{\"id\":\"a\",\"host\":\"h\","
                + "\"state\":\"IN_SYNC\"}],\"forkedAt\":3,\"reports\":{\"h\":5},\"mismatch\":\"m\"}";
        MirrorEntry entry = new MirrorEntry(
                7,
                "a",
                2,
                List.of(new MirrorEntry.Copy("a", "h", MirrorEntry.State.IN_SYNC)),
                3,
                Map.of("h", 5L),
                "m",
                null);

        assertEquals(entry, Json.read(json, MirrorEntry.class));
        assertEquals(json, Json.write(entry));
        assertEquals(json.replace("\"m\"", "\"m\",\"stalled\":[\"h\"]"), Json.write(entry.withStalled(List.of("h"))));
    }

    @Test
    void dirtyRegionsKeepTheirForm() throws IOException {
        Path file = directory.resolve("delta.mirror");
        DirtyRegionFile.create(file, ID, REGIONS);
        try (DirtyRegionFile open = DirtyRegionFile.open(file)) {
            open.store(bits(0, 9, 4032, 4999), REGIONS);
        }

        assertArrayEquals(golden("delta.mirror"), Files.readAllBytes(file));
        assertEquals(Optional.of(ID), DirtyRegionFile.copyOf(file));
        assertEquals(bits(0, 9, 4032, 4999), DirtyRegionFile.read(file, REGIONS));
        assertEquals(bits(0, 9, 4032, 4999, 5000, 5001), DirtyRegionFile.read(file, REGIONS + 2));
    }

    @Test
    void damageNeverCleansARegion() throws IOException {
        for (int at = 0; at < golden("delta.mirror").length; at += 37) {
            byte[] damaged = golden("delta.mirror");
            damaged[at] ^= 1;
            Path file = Files.write(directory.resolve("delta.mirror"), damaged);

            BitSet expected = bits(0, 9, 4032, 4999);
            int sector = at / 512;
            if (sector > 0) {
                expected.set((sector - 1) * 4032, Math.min(REGIONS, sector * 4032));
            }
            assertEquals(expected, DirtyRegionFile.read(file, REGIONS));
            assertEquals(sector > 0, DirtyRegionFile.copyOf(file).isPresent());
        }
    }

    @Test
    void messagesKeepTheirForm() throws IOException {
        List<String> lines = new String(golden("messages.hex"), StandardCharsets.US_ASCII)
                .lines()
                .toList();
        assertEquals(MirrorMessage.class.getPermittedSubclasses().length, lines.size());
        for (int i = 0; i < lines.size(); i++) {
            byte[] bytes = HexFormat.of().parseHex(lines.get(i));
            assertArrayEquals(bytes, encode(MESSAGES.get(i)), lines.get(i));
            assertArrayEquals(bytes, encode(decode(bytes)), lines.get(i));
            assertThrows(IOException.class, () -> decode(Arrays.copyOf(bytes, bytes.length - 1)));
        }
    }

    @Test
    void aDamagedMessageIsRefusedOrStaysSmall() throws IOException {
        Random random = new Random(1);
        int refused = 0;
        for (int round = 0; round < 20_000; round++) {
            byte[] bytes = encode(MESSAGES.get(round % MESSAGES.size()));
            bytes[random.nextInt(bytes.length)] = (byte) random.nextInt(256);
            try {
                assertTrue(encode(decode(bytes)).length <= 3 * bytes.length);
            } catch (IOException e) {
                refused++;
            }
        }
        assertTrue(refused > 0);
    }
}
