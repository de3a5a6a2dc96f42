package dev.stardust.vm.snapshot.bundle;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkMissingException;
import dev.stardust.vm.snapshot.bundle.BundleFormat.Footer;
import dev.stardust.vm.snapshot.bundle.BundleFormat.Header;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.zip.CRC32C;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(180)
class BundleFileTest {
    private static final int LEAST_MANIFEST_ENTRIES = 1_600;

    @TempDir
    private Path directory;

    private final BundleSample cluster = new BundleSample();
    private Path file;
    private ResolvedSpec vm;

    @BeforeEach
    void sample() throws IOException {
        file = directory.resolve("web.smolmachine");
        vm = cluster.vm(7, 3, 300);
    }

    /** Reads all chunks of a bundle. */
    private static BundleSample unpacked(Path file, char[] password) throws IOException {
        try (BundleFile bundle = BundleFile.open(file)) {
            BundleSample other = new BundleSample();
            bundle.contents(password == null ? null : bundle.key(password)).copy(other, Progress.NONE);
            return other;
        }
    }

    @Property(tries = 20, seed = "42")
    void packedVmRoundTrips(@ForAll @IntRange(max = 12) int count, @ForAll long seed) throws IOException {
        BundleSample one = new BundleSample();
        Path packed = Files.createTempFile("bundle-", ".smolmachine");
        try {
            one.pack(packed, one.vm(seed, count, 1 + new Random(seed).nextInt(65_536)), null, null);
            BundleSample other = unpacked(packed, null);
            assertEquals(one.chunks.keySet(), other.chunks.keySet());
            other.chunks.forEach((id, chunk) -> assertArrayEquals(one.chunks.get(id), chunk));
        } finally {
            Files.delete(packed);
        }
    }

    @Test
    void batchesThatArePackedInParallelKeepTheirOrder() throws IOException {
        BundleSample many = new BundleSample();
        ResolvedSpec large = many.vm(7, 5 * ChunkBatch.MOST, 300);
        for (char[] password : Arrays.asList(null, BundleSample.PASSWORD)) {
            many.pack(file, large, password, null);
            assertEquals(many.chunks.keySet(), unpacked(file, password).chunks.keySet());
        }
    }

    @Test
    void missingChunkFailsThePackAndLeavesNoFile() throws IOException {
        cluster.chunks.remove(
                ManifestStore.read(ChunkId.ofHex(vm.memory()), cluster).id(0));
        assertThrows(ChunkMissingException.class, () -> cluster.pack(file, vm, null, null));
        assertArrayEquals(new String[0], directory.toFile().list());
    }

    /** The state of a KVM VM is a single chunk. */
    @Test
    void packedKvmVmRoundTrips() throws IOException {
        ChunkId state = cluster.put(new byte[] {1, 2, 3});
        ResolvedSpec ofKvm =
                vm.saved(vm.disks(), List.of(), vm.memory(), state.hex()).on(Hypervisor.KVM);
        cluster.pack(file, ofKvm, null, null);
        assertArrayEquals(new byte[] {1, 2, 3}, unpacked(file, null).chunks.get(state));
    }

    @Test
    void bundleIsOwnerOnlyAndContainsNoHostDetails() throws IOException {
        cluster.pack(file, vm, null, null);
        assertEquals("rw-------", PosixFilePermissions.toString(Files.getPosixFilePermissions(file)));
        assertArrayEquals(new String[] {"web.smolmachine"}, directory.toFile().list());
        String all = Files.readString(file, StandardCharsets.ISO_8859_1);
        for (String own : List.of("/etc/token", "br0", "02:53", "10.0.0.2", "group")) {
            assertFalse(all.contains(own), own);
        }
        try (BundleFile bundle = BundleFile.open(file)) {
            assertEquals(
                    List.of("token"), List.copyOf(bundle.contents(null).vm().secrets()));
        }
    }

    @Test
    void failedPackKeepsTheExistingFile() throws IOException {
        cluster.pack(file, vm, null, null);
        byte[] before = Files.readAllBytes(file);
        cluster.chunks.remove(ChunkId.ofHex(vm.memory()));
        assertThrows(IOException.class, () -> cluster.pack(file, vm, null, null));
        assertArrayEquals(before, Files.readAllBytes(file));
        assertArrayEquals(new String[] {"web.smolmachine"}, directory.toFile().list());
    }

    @Test
    void encryptedBundleHasNoPlaintextAndNeedsItsPassword() throws IOException {
        cluster.pack(file, vm, BundleSample.PASSWORD, null);
        assertFalse(Files.readString(file, StandardCharsets.ISO_8859_1).contains("serve"));
        assertEquals(
                cluster.chunks.keySet(),
                unpacked(file, BundleSample.PASSWORD).chunks.keySet());
        refused("wrong password", () -> unpacked(file, "another one".toCharArray()));
        refused("is encrypted: provide its password", () -> unpacked(file, null));
    }

    @Test
    void signerIsIdentifiedByPublicKey() throws IOException {
        SigningKey alice = SigningKey.make(directory.resolve("alice"), "alice");
        SigningKey bob = SigningKey.make(directory.resolve("bob"), "bob");
        cluster.pack(file, vm, null, alice);
        try (BundleFile bundle = BundleFile.open(file)) {
            assertEquals(alice.signer(), bundle.signerOf(List.of(bob.signer(), alice.signer())));
            assertNull(bundle.signerOf(List.of(bob.signer())));
        }
        byte[] forged = Files.readAllBytes(file);
        Footer footer = Footer.read(Arrays.copyOfRange(forged, forged.length - 160, forged.length), file);
        byte[] bobs =
                new Footer(footer.contentsBytes(), footer.root(), bob.signer().keyBytes(), footer.signature()).bytes();
        System.arraycopy(bobs, 0, forged, forged.length - bobs.length, bobs.length);
        Files.write(file, forged);
        refused("is invalid: it was not made by the key", () -> BundleFile.open(file)
                .close());
    }

    @Test
    void detectsEveryCorruption() throws IOException {
        cluster.pack(file, vm, null, SigningKey.make(directory.resolve("alice"), "alice"));
        byte[] good = Files.readAllBytes(file);
        Random random = new Random(1);
        for (int at = 0; at < good.length; at++) {
            byte[] bad = good.clone();
            bad[at] ^= (byte) (1 << random.nextInt(8));
            Files.write(file, bad, StandardOpenOption.WRITE); // Truncating makes ext4 wait for the disk.
            assertThrows(IOException.class, () -> unpacked(file, null), "byte " + at);
        }
        for (int length = 0; length < good.length; length += 1 + random.nextInt(9)) {
            Files.write(file, Arrays.copyOf(good, length));
            assertThrows(BundleException.class, () -> unpacked(file, null), "length " + length);
        }
        Files.write(file, Arrays.copyOf(good, good.length + 1));
        refused("extra bytes at its end", () -> unpacked(file, null));
    }

    /** Writes a crafted bundle with valid checksums. */
    private void write(Header header, long contentsBytes, byte[]... parts) throws IOException {
        ByteArrayOutputStream all = new ByteArrayOutputStream();
        all.writeBytes(header.bytes());
        for (byte[] part : parts) {
            all.writeBytes(part);
        }
        ChunkId root = BundleFormat.root(header.bytes(), parts[parts.length - 1]);
        all.writeBytes(new Footer(contentsBytes, root, new byte[32], new byte[64]).bytes());
        Files.write(file, all.toByteArray());
    }

    private static byte[] contents(int jsonBytes, String json, byte[]... entries) {
        ByteBuffer all = ByteBuffer.allocate(4 + json.length() + entries.length * BundleFormat.ENTRY_BYTES)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putInt(jsonBytes)
                .put(json.getBytes(StandardCharsets.UTF_8));
        for (byte[] entry : entries) {
            all.put(entry);
        }
        return all.array();
    }

    private static byte[] entry(ChunkId id, int rawBytes, int storedBytes) {
        return ByteBuffer.allocate(BundleFormat.ENTRY_BYTES)
                .order(ByteOrder.LITTLE_ENDIAN)
                .put(id.toBytes())
                .put(id.toBytes())
                .putShort((short) (rawBytes - 1))
                .putShort((short) (storedBytes - 1))
                .array();
    }

    @Test
    @Timeout(5)
    void rejectsHugeSizesImmediately() throws IOException {
        String json = PackedVm.of(vm, "", false).json();
        for (long length : new long[] {-1, Long.MIN_VALUE, Long.MAX_VALUE, Integer.MAX_VALUE, 1 << 20}) {
            write(Header.PLAIN, length, contents(json.length(), json));
            refused("the length of the index", () -> unpacked(file, null));
        }
        for (int length : new int[] {-1, Integer.MIN_VALUE, Integer.MAX_VALUE, json.length() + 1}) {
            byte[] contents = contents(length, json);
            write(Header.PLAIN, contents.length, contents);
            refused("the configuration length", () -> unpacked(file, null));
        }
        byte[] more = contents(json.length(), json, entry(ChunkId.ZERO, 65_536, 65_536));
        write(Header.PLAIN, more.length, more);
        refused("a length in the index", () -> unpacked(file, null));
        byte[] twice = contents(json.length(), json, entry(ChunkId.ZERO, 1, 1), entry(ChunkId.ZERO, 1, 1));
        write(Header.PLAIN, twice.length, new byte[2], twice);
        refused("duplicate entry", () -> unpacked(file, null));
        write(new Header(Integer.MAX_VALUE, new byte[32]), more.length, more);
        refused("rounds of password hashing", () -> unpacked(file, BundleSample.PASSWORD));
    }

    /** These files come from the first release. When the format changes, add new files and leave these unchanged. */
    @Test
    void readsVersionOneBundles() throws IOException {
        Path golden = Path.of("src/test/resources/bundles");
        List<Signer> alice = Signer.read(golden.resolve("alice.pub"));
        for (String name : List.of("v1-signed.smolmachine", "v1-encrypted.smolmachine")) {
            try (BundleFile bundle = BundleFile.open(golden.resolve(name))) {
                assertEquals(alice.get(0), bundle.signerOf(alice), name);
                BundleContents contents =
                        bundle.contents(bundle.isEncrypted() ? bundle.key(BundleSample.PASSWORD) : null);
                assertEquals(PackedVm.of(vm, "2026-01-02T03:04:05Z", false), contents.vm(), name);
                BundleSample other = new BundleSample();
                contents.copy(other, Progress.NONE);
                assertEquals(cluster.chunks.keySet(), other.chunks.keySet(), name);
            }
        }
    }

    @Test
    void errorNamesTheUnsupportedVersion() throws IOException {
        cluster.pack(file, vm, null, null);
        byte[] newer = Files.readAllBytes(file);
        newer[8] = 2;
        CRC32C crc = new CRC32C();
        crc.update(newer, 0, 60);
        ByteBuffer.wrap(newer).order(ByteOrder.LITTLE_ENDIAN).putInt(60, (int) crc.getValue());
        Files.write(file, newer);
        refused("has format version 2, but this release supports only up to 1", () -> unpacked(file, null));
    }

    @Test
    void missingChunksAreNotTakenFromElsewhere() throws IOException {
        String json = PackedVm.of(vm, "", false).json();
        byte[] empty = contents(json.length(), json);
        write(Header.PLAIN, empty.length, empty);
        refused("part of its VM is missing", () -> unpacked(file, null));
    }

    /** Three small manifest pieces that refer to each other describe a disk with billions of extents. */
    @Test
    @Timeout(20)
    void rejectsAnOversizedDisk() throws IOException {
        byte[] chunk = {1};
        ChunkId below = cluster.put(chunk);
        long covered = 1;
        for (int level = 0; level < 3; level++) {
            ByteBuffer piece = ByteBuffer.allocate(24 + 40 * LEAST_MANIFEST_ENTRIES)
                    .order(ByteOrder.LITTLE_ENDIAN)
                    .put("SDMF".getBytes(StandardCharsets.US_ASCII))
                    .putShort((short) 1)
                    .put((byte) level)
                    .put((byte) 0)
                    .putLong(covered * LEAST_MANIFEST_ENTRIES)
                    .putInt(LEAST_MANIFEST_ENTRIES)
                    .putInt(0);
            for (int i = 0; i < LEAST_MANIFEST_ENTRIES; i++) {
                piece.putLong(covered).put(below.toBytes());
            }
            CRC32C crc = new CRC32C();
            crc.update(piece.array(), 0, 20);
            crc.update(piece.array(), 24, piece.capacity() - 24);
            piece.putInt(20, (int) crc.getValue());
            below = Blake3.hash(piece.array());
            cluster.put(piece.array());
            covered *= LEAST_MANIFEST_ENTRIES;
        }
        ResolvedSpec endless =
                vm.saved(List.of(vm.disks().get(0).now(below.hex())), List.of(), vm.memory(), vm.state());
        IOException refusal = assertThrows(IOException.class, () -> cluster.pack(file, endless, null, null));
        assertTrue(refusal.getMessage().contains("more than"), refusal.getMessage());
    }

    private interface Reader {
        void read() throws IOException;
    }

    private static void refused(String why, Reader reader) {
        IOException refusal = assertThrows(IOException.class, reader::read);
        assertTrue(refusal.getMessage().contains(why), refusal.getMessage());
    }
}
