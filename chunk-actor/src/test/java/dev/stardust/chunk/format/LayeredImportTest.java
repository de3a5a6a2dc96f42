package dev.stardust.chunk.format;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.PageRuns;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.file.Tool;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.commons.compress.archivers.tar.TarConstants;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

class LayeredImportTest {
    @TempDir
    Path dir;

    private ChunkStore store;
    private KnownLayers known;
    private Path archive;

    @BeforeEach
    void open() throws IOException {
        store = ChunkStore.open(dir.resolve("chunks"));
        known = new KnownLayers(store);
        archive = dir.resolve("image.tar");
    }

    @AfterEach
    void close() throws IOException {
        store.close();
    }

    private LayeredImport store(Path source) throws IOException {
        LayeredImport image = LayeredImport.store(source, "image", known, store, dir, Progress.NONE)
                .orElseThrow();
        known.add(image.disk().root(), image.disk().manifest().id(0), false);
        return image;
    }

    private LayeredImport store(byte[]... layers) throws IOException {
        return store(Files.write(archive, TestOci.dockerArchive(layers)));
    }

    private LayeredDisk disk(ImportResult image) throws IOException {
        return LayeredDisk.fetch(image.root(), store);
    }

    private FileNode files(ImportResult image) throws IOException {
        return disk(image).merged(disk(image).layers().size());
    }

    private Manifest layer(LayeredImport image, int index) throws IOException {
        return disk(image.disk()).layers().get(index).extents(image.disk().manifest());
    }

    private static String text(FileNode file) throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        file.content().copyTo(bytes);
        return bytes.toString(StandardCharsets.ISO_8859_1);
    }

    private static byte[] tar(MergedTree tree) throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (TreeTar tar = new TreeTar(bytes, true)) {
            tar.write(tree);
        }
        return bytes.toByteArray();
    }

    private static byte[] random() {
        byte[] bytes = new byte[700_001];
        new Random(1).nextBytes(bytes);
        return bytes;
    }

    private static byte[] base() {
        TestTar tar = new TestTar()
                .directory(".", 0750)
                .directory("tmp", 01777)
                .file("usr/lib/large", 04755, 70_000, 5, random())
                .symlink("lib", "usr/lib")
                .symlink("long", "x/".repeat(2040))
                .xattr("security.capability", new byte[] {0, -1, 2})
                .file("ping", "ping")
                .xattr("user.large", new byte[3000])
                .file("!empty", "")
                .special("device", TarConstants.LF_BLK, 259, 70_000)
                .special("fifo", TarConstants.LF_FIFO, 0, 0)
                .file("opaque/old", "old")
                .file("redo/old", "old");
        for (int i = 0; i < 400; i++) {
            tar.file("many/n\u00e4me-" + i, "content " + i);
        }
        return tar.bytes();
    }

    private static byte[] changes() {
        return new TestTar()
                .file("tmp/file", "implicit parent")
                .file("lib/new", "through a link")
                .hardLink("pong", "ping")
                .file("opaque/new", "new")
                .file("opaque/.wh..wh..opq", "")
                .file(".wh.redo", "")
                .directory("redo", 0700)
                .file(".wh.fifo", "")
                .file(".wh...", "")
                .file("many", "now a file")
                .bytes();
    }

    @Test
    void layersShowTheSameFilesAsAFlatImage() throws IOException {
        byte[] opaqueRoot =
                new TestTar().directory("usr", 0755).file(".wh..wh..opq", "").bytes();
        for (byte[][] layers : new byte[][][] {{base()}, {base(), changes()}, {base(), changes(), opaqueRoot}}) {
            FileNode layered = files(store(layers).disk());
            try (Spool spool = new Spool(dir, ArchiveImage.MAX_BYTES)) {
                assertArrayEquals(tar(ArchiveImage.read(archive, spool, dir)), tar(new MergedTree(layered)));
            }
        }
    }

    @Test
    void layersPassFsckAndMatchTheirGoldenHash() throws IOException {
        LayeredImport image = store(base(), changes());
        List<String> hashes = new ArrayList<>();
        for (int i = 0; i < 2; i++) {
            Path file = dir.resolve("layer-" + i);
            PageRuns.materialise(layer(image, i), store, file);
            assertEquals(
                    "",
                    Tool.run("erofs-utils", "to check a layer", List.of("fsck.erofs", "--extract", file.toString())));
            hashes.add(Sha256.of(file).substring(0, 16));
        }
        assertEquals("ea3aa0a5456462d9 eff7a50e676749b0", String.join(" ", hashes));
    }

    @Test
    void exportedLayersConvertToTheSameChunks() throws IOException {
        LayeredImport image = store(base(), changes());
        LayeredDisk disk = disk(image.disk());
        for (int i = 0; i < 2; i++) {
            ByteArrayOutputStream tar = new ByteArrayOutputStream();
            disk.writeTar(disk.layers().get(i), tar);
            assertEquals(layer(image, i), layer(store(tar.toByteArray()), 0));
        }
    }

    @Test
    void flatCopySharesTheChunksOfFiles() throws IOException {
        long stored = disk(store(base()).disk()).flatten(dir).storedBytes();
        assertTrue(stored < random().length / 10, stored + " bytes");
    }

    @Test
    void layerIsReusedOnOtherLayersUnlessItDependsOnThem() throws IOException {
        byte[] complete =
                new TestTar().directory("app", 0755).file("app/a", "a").bytes();
        byte[] dependent = new TestTar().file("lib/new", "new").bytes();
        store(base(), complete, dependent);
        assertEquals(3, store(base(), complete, dependent).reusedLayers());

        LayeredImport other = store(new TestTar().symlink("lib", "/elsewhere").bytes(), complete, dependent);
        assertEquals(1, other.reusedLayers());
        assertEquals("new", text(files(other.disk()).find("elsewhere/new")));
    }

    @Test
    void falseDiffIdDoesNotAffectLaterImports() throws IOException {
        byte[] honest = new TestTar().file("a", "honest").bytes();
        JsonNode config = new ObjectMapper()
                .valueToTree(Map.of("rootfs", Map.of("diff_ids", List.of("sha256:" + Sha256.of(honest)))));
        TestOci.layoutWith(
                dir.resolve("layout"), config, new TestTar().file("a", "false").bytes());
        store(dir.resolve("layout"));
        assertEquals("honest", text(files(store(honest).disk()).find("a")));
    }

    @Test
    void overlayAttributesOfAnImageAreDropped() throws IOException {
        LayeredImport image = store(
                new TestTar()
                        .xattr("trusted.overlay.redirect", new byte[] {'/'})
                        .directory("a", 0755)
                        .bytes(),
                new TestTar().directory("a", 0755).bytes());
        assertEquals(layer(image, 1), layer(image, 0));
    }

    @Test
    void commitDoesNotReuseALayerThatTheGuestReplaced() throws IOException {
        LayeredImport image = store(new TestTar().file("a", "image").bytes());
        LayerStack forged = new LayerStack(store);
        String claimed = disk(image.disk()).layers().get(0).diffId();
        forged.add(new StoredLayer(
                layer(store(new TestTar().file("a", "guest").bytes()), 0), claimed, LayerTable.ANY_CONTEXT));

        ImportResult committed =
                new LayerCommit(store, known, dir).ofLayered(forged.finish(dir).manifest());

        assertEquals("guest", text(files(committed).find("a")));
        assertNotEquals(claimed, disk(committed).layers().get(0).diffId());
    }

    @Test
    void commitOmitsTheIdentityAndFindsChangesOfEqualSizeAndTime() throws IOException {
        Manifest image = disk(store(new TestTar()
                                .file("etc/hosts", "image")
                                .file("same", "1")
                                .file("a", "1")
                                .bytes())
                        .disk())
                .flatten(dir)
                .manifest();
        Manifest guest = disk(store(new TestTar()
                                .file("etc/hosts", "guest")
                                .file("same", "1")
                                .file("a", "2")
                                .file("etc/machine-id", "id")
                                .file("etc/ssh/ssh_host_rsa_key", "private")
                                .bytes())
                        .disk())
                .flatten(dir)
                .manifest();

        LayeredDisk committed = disk(new LayerCommit(store, known, dir).ofFlat(guest, image));

        FileNode top = committed.tree(committed.layers().get(1));
        assertEquals(
                Set.of("/a", "/etc/", "/etc/ssh/", "/etc/ssh/ssh_host_rsa_key"),
                FileStamps.of(top).keySet());
        assertEquals("", text(top.find("etc/ssh/ssh_host_rsa_key")));
    }

    @Test
    @Timeout(120)
    void damagedLayerIsReadOrRefused() throws IOException {
        byte[] bytes = new byte[LayerTable.BYTES];
        new StoredBytes(
                        layer(
                                store(new TestTar()
                                        .xattr("user.a", new byte[5])
                                        .file("d/a", "a")
                                        .symlink("s", "d")
                                        .bytes()),
                                0),
                        store)
                .read(0, bytes.length)
                .get(bytes);
        Manifest manifest = Manifest.builder(bytes.length)
                .add(0, bytes.length, Blake3.hash(bytes))
                .build();
        int refused = 0;
        for (int at = Erofs.BLOCK_BYTES; at < Erofs.BLOCK_BYTES + 450; at++) {
            byte[] damaged = bytes.clone();
            damaged[at] = (byte) 0x80; // Also the inode number of the root, which creates a cycle.
            StoredBytes disk =
                    new StoredBytes(manifest, (id, length, address) -> NativeBuffer.copy(damaged, 0, address, length));
            try {
                new MergedTree(new ErofsReader(disk, new LayerTable.Layer(0, bytes.length, "", "")).root(true))
                        .walk((path, node) -> text(node));
            } catch (BadArchiveException e) {
                refused++;
            }
        }
        assertTrue(refused > 50, refused + " refused");
    }

    @Test
    void skippedTarContentIsNotRead() throws IOException {
        byte[] bytes = new TestTar()
                .file("large", 0644, 0, 0, random())
                .file("small", "s")
                .bytes();
        AtomicLong read = new AtomicLong();
        try (SeekingTar tar = new SeekingTar(
                (offset, length) -> {
                    read.addAndGet(length);
                    return ByteBuffer.wrap(bytes, (int) offset, length);
                },
                bytes.length)) {
            tar.next();
            assertEquals("small", tar.next().getName());
            assertArrayEquals(new byte[] {'s'}, tar.content().readAllBytes());
        }
        assertTrue(read.get() < 4096, read + " bytes");
    }

    @Test
    void commitOfAFlatCopyKeepsTheLayersOfItsImage() throws IOException {
        ImportResult image = store(
                        new TestTar().file("a", "a").bytes(),
                        new TestTar().file("b", "b").bytes())
                .disk();
        LayeredDisk committed = disk(new LayerCommit(store, known, dir)
                .ofFlat(disk(image).flatten(dir).manifest(), image.manifest()));
        assertEquals(disk(image).layers(), committed.layers().subList(0, 2));
        assertEquals(Map.of(), committed.tree(committed.layers().get(2)).children());
    }

    @Test
    void fileLimitAppliesToAllLayersTogether() throws IOException {
        LayeredDisk disk = disk(store(
                        new TestTar().file("a", "a").bytes(),
                        new TestTar().file("b", "b").bytes())
                .disk());
        disk.merged(1, 3);
        assertThrows(BadArchiveException.class, () -> disk.merged(2, 3));
    }
}
