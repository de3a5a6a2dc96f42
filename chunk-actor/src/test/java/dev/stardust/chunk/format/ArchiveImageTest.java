package dev.stardust.chunk.format;

import static dev.stardust.chunk.format.Ext4Inspector.output;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.github.luben.zstd.Zstd;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.apache.commons.compress.archivers.tar.TarConstants;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ArchiveImageTest {
    private static final byte[] BINARY = {1, 0, 0, 2, (byte) 0xff, (byte) 0xc0, '\n', '=', 0};
    private static final String LONG_NAME = "long-" + "n".repeat(200);

    @TempDir
    Path dir;

    private String look(String request) throws Exception {
        return Ext4Inspector.look(dir.resolve("image"), request);
    }

    /** Names in a directory of the image. */
    private List<String> names(String directory) throws Exception {
        return Stream.of(look("ls -p " + directory).split("\n"))
                .filter(line -> line.startsWith("/"))
                .map(line -> line.split("/")[5])
                .filter(name -> !name.equals(".") && !name.equals("..") && !name.equals("lost+found"))
                .sorted()
                .toList();
    }

    private void make(Path archive) throws Exception {
        assertTrue(ArchiveImage.is(archive));
        Path between = Files.createDirectories(dir.resolve("between"));
        Path image = dir.resolve("image");
        Files.deleteIfExists(image);
        ArchiveImage.make(archive, Files.createFile(image), between);
        output("e2fsck", "-fn", image.toString());
        try (Stream<Path> left = Files.list(between)) {
            assertEquals(List.of(), left.toList());
        }
    }

    private String refusal(Path archive) {
        Path between = dir.resolve("between");
        return assertThrows(
                        BadArchiveException.class,
                        () -> ArchiveImage.make(archive, dir.resolve("never"), Files.createDirectories(between)))
                .getMessage();
    }

    private Path write(String name, byte[] bytes) throws IOException {
        return Files.write(dir.resolve(name), bytes);
    }

    private static TestTar tree() {
        return new TestTar()
                .directory("./", 0755)
                .directory("etc", 0711)
                .xattr("user.binary", BINARY)
                .file("etc/hello", 04750, 1000, 70_000, "hello\n".getBytes(StandardCharsets.UTF_8))
                .hardLink("etc/again", "etc/hello")
                .symlink("link", "etc/hello")
                .special("null", TarConstants.LF_CHR, 1, 3)
                .special("fifo", TarConstants.LF_FIFO, 0, 0)
                .file("made/on/the/way", "x")
                .file(LONG_NAME, "long");
    }

    @Test
    void convertsATarWithAllFileTypesAndMetadata() throws Exception {
        make(write("root.tar", tree().bytes()));
        assertEquals(List.of("etc", "fifo", "link", LONG_NAME, "made", "null"), names("/"));
        assertEquals("hello\n", look("cat /etc/again"));
        String hello = look("stat /etc/hello");
        assertTrue(
                hello.contains("Mode:  04750")
                        && hello.contains("User:  1000")
                        && hello.contains("Group: 70000")
                        && hello.contains("Links: 2")
                        && hello.contains("2001"),
                hello);
        String xattr = look("ea_get -x /etc/hello user.binary");
        assertTrue(xattr.replace(" ", "").contains("01000002ffc00a3d00"), xattr);
        assertTrue(look("stat /etc").contains("Mode:  0711"));
        assertTrue(look("stat /link").contains("Fast link dest: \"etc/hello\""));
        String device = look("stat /null");
        assertTrue(device.contains("character special") && device.contains("01:03"), device);
        assertTrue(look("stat /fifo").contains("FIFO"));
        assertEquals("long", look("cat /" + LONG_NAME));
    }

    @Test
    void compressedTarsAreTarsAndOtherCompressedFilesAreNot() throws Exception {
        make(write("root.tar.gz", TestOci.gzip(tree().bytes())));
        assertEquals("hello\n", look("cat /etc/hello"));
        make(write("root.tar.zst", Zstd.compress(tree().bytes())));
        assertEquals("hello\n", look("cat /etc/hello"));
        byte[] gzip = TestOci.gzip(new byte[10_000]);
        assertFalse(ArchiveImage.is(write("zeros.gz", gzip)));
        assertFalse(ArchiveImage.is(write("cut.gz", Arrays.copyOf(gzip, 12))));
        assertFalse(ArchiveImage.is(write("short.gz", new byte[] {0x1f, (byte) 0x8b, 1})));
        assertFalse(ArchiveImage.is(write("short.zst", new byte[] {0x28, (byte) 0xb5, 0x2f, (byte) 0xfd, 9, 9})));
        assertFalse(ArchiveImage.is(write("empty", new byte[0])));
    }

    /** Covers plain tar headers, which allow any bytes, and pax headers, which should contain only UTF-8. */
    @Test
    void nonUtf8NamesStayDistinct() throws Exception {
        String longer = "l".repeat(120);
        byte[] tar = new TestTar()
                .file("a-1", "one")
                .file("a-2", "two")
                .hardLink("h-1", "a-1")
                .symlink("s-1", "a-2")
                .file(longer + "-3", "three")
                .file(longer + "-\u00e9", "four")
                .bytes();
        String text = new String(tar, StandardCharsets.ISO_8859_1)
                .replace("a-1", "a\u00e9\u00ff")
                .replace("a-2", "a\u00e9\u00fe")
                .replace("h-1", "h\u00c3(")
                .replace("s-1", "s\u0080\u0080")
                .replace("-3\n", "-\u00ff\n");
        Path raw = write("raw.tar", withChecksums(text.getBytes(StandardCharsets.ISO_8859_1)));
        make(raw);
        assertEquals(
                List.of(
                        "a\u00e9\u00fe",
                        "a\u00e9\u00ff",
                        "h\u00c3(",
                        longer + "-\u00c3\u00a9",
                        longer + "-\u00ff",
                        "s\u0080\u0080"),
                Stream.of(new String(
                                        new ProcessBuilder(
                                                        "debugfs",
                                                        "-R",
                                                        "ls -p /",
                                                        dir.resolve("image").toString())
                                                .start()
                                                .getInputStream()
                                                .readAllBytes(),
                                        StandardCharsets.ISO_8859_1)
                                .split("\n"))
                        .filter(line -> line.startsWith("/") && line.split("/").length > 5)
                        .map(line -> line.split("/")[5])
                        .filter(name -> !name.startsWith(".") && !name.equals("lost+found"))
                        .sorted()
                        .toList());
    }

    private static byte[] withChecksums(byte[] tar) {
        for (int at = 0; at + 512 <= tar.length; at += 512) {
            if (new String(tar, at + 257, 5, StandardCharsets.ISO_8859_1).equals("ustar")) {
                Arrays.fill(tar, at + 148, at + 156, (byte) ' ');
                int sum = 0;
                for (int i = at; i < at + 512; i++) {
                    sum += tar[i] & 0xff;
                }
                byte[] octal = String.format("%06o\0 ", sum).getBytes(StandardCharsets.US_ASCII);
                System.arraycopy(octal, 0, tar, at + 148, octal.length);
            }
        }
        return tar;
    }

    private static byte[][] layers() {
        return new byte[][] {
            new TestTar()
                    .directory("etc", 0755)
                    .file("etc/kept", "kept")
                    .file("etc/gone", "gone")
                    .file("etc/newer", "old")
                    .file("opaque/old", "old")
                    .symlink("lib", "usr/lib")
                    .directory("usr/lib", 0755)
                    .bytes(),
            new TestTar()
                    .file("etc/.wh.gone", "")
                    .file("etc/newer", "new")
                    .file("opaque/.wh..wh..opq", "")
                    .file("opaque/new", "new")
                    .file("lib/over-a-link", "x")
                    .bytes()
        };
    }

    private void assertLayersAreApplied() throws Exception {
        assertEquals(List.of("kept", "newer"), names("/etc"));
        assertEquals("new", look("cat /etc/newer"));
        assertEquals(List.of("new"), names("/opaque"));
        assertEquals(List.of("over-a-link"), names("/usr/lib"));
        assertTrue(look("stat /lib").contains("Fast link dest: \"usr/lib\""));
    }

    @Test
    void layersOfAnOciLayoutAreApplied() throws Exception {
        Path layout = dir.resolve("layout");
        TestOci.layout(layout, layers());
        make(layout);
        assertLayersAreApplied();
        output("tar", "-cf", dir.resolve("layout.tar").toString(), "-C", layout.toString(), ".");
        make(dir.resolve("layout.tar"));
        assertLayersAreApplied();
    }

    @Test
    void layersOfADockerArchiveAreApplied() throws Exception {
        make(write("docker.tar", TestOci.dockerArchive(layers())));
        assertLayersAreApplied();
    }

    @Test
    void containerImageIsRecognizedWhateverItsFirstEntry() throws Exception {
        byte[] large =
                new TestTar().file("large", 0644, 0, 0, new byte[5 << 20]).bytes();
        byte[] docker = TestOci.dockerArchive(layers());
        for (String first : List.of("._manifest.json", "config.json", "layers/0/layer.tar")) {
            byte[] archive = after(first, first.endsWith(".tar") ? large : BINARY, docker);
            for (Path file : List.of(write("docker.tar", archive), write("docker.tgz", TestOci.gzip(archive)))) {
                assertTrue(LayeredImport.accepts(file), first);
            }
        }
        make(dir.resolve("docker.tgz"));
        assertLayersAreApplied();

        TestOci.layout(dir.resolve("layout"), layers());
        output(
                "tar",
                "-cf",
                dir.resolve("oci.tar").toString(),
                "-C",
                dir.resolve("layout").toString(),
                ".");
        assertTrue(LayeredImport.accepts(
                write("oci.tar", after("README", BINARY, Files.readAllBytes(dir.resolve("oci.tar"))))));
    }

    @Test
    void fileTreeWithAManifestIsNoContainerImage() throws Exception {
        for (String manifest : List.of("{\"name\": \"a web app\"}", "[{\"Layers\": []}]", "no JSON", "")) {
            byte[] site = new TestTar()
                    .file("index.html", "x")
                    .file("manifest.json", manifest)
                    .bytes();
            assertFalse(LayeredImport.accepts(write("site.tar", site)), manifest);
        }
        byte[] docker = TestOci.dockerArchive(layers());
        assertFalse(LayeredImport.accepts(write("root.tar", after("etc/hostname", BINARY, docker))));
        assertFalse(LayeredImport.accepts(write("data.tar", after("data.bin", new byte[5 << 20], docker))));
    }

    /** Returns the tar with one more file at its beginning. */
    private static byte[] after(String name, byte[] content, byte[] tar) {
        int length = 512 + (content.length + 511) / 512 * 512;
        return ByteBuffer.allocate(length + tar.length)
                .put(new TestTar().file(name, 0644, 0, 0, content).bytes(), 0, length)
                .put(tar)
                .array();
    }

    @Test
    void rejectsDamagedContainerImages() throws Exception {
        Path layout = dir.resolve("layout");
        TestOci.layout(layout, layers());
        List<Path> blobs;
        try (Stream<Path> files = Files.list(layout.resolve("blobs/sha256"))) {
            blobs = files.toList();
        }
        for (Path blob : blobs) {
            byte[] sound = Files.readAllBytes(blob);
            byte[] damaged = sound.clone();
            damaged[damaged.length - 1] ^= 1;
            Files.write(blob, damaged);
            String refusal = refusal(layout);
            assertTrue(refusal.contains("damaged") || refusal.contains("SHA-256"), refusal);
            Files.delete(blob);
            assertTrue(refusal(layout).contains("missing"));
            Files.write(blob, sound);
        }
        byte[] other = new TestTar().file("x", "x").bytes();
        byte[] docker = TestOci.dockerArchive(layers()[0]);
        String text = new String(docker, StandardCharsets.ISO_8859_1)
                .replace("sha256:" + TestOci.sha256(layers()[0]), "sha256:" + TestOci.sha256(other));
        assertTrue(refusal(write("docker.tar", text.getBytes(StandardCharsets.ISO_8859_1)))
                .contains("SHA-256"));
    }

    @Test
    void rejectsPathsOutsideTheArchive() throws Exception {
        for (TestTar bad : List.of(
                new TestTar().file("../up", "x"),
                new TestTar().file("a/../../up", "x"),
                new TestTar().hardLink("a", "../../etc/passwd"),
                new TestTar().hardLink("a", "/etc/passwd"))) {
            String refusal = refusal(write("bad.tar", bad.bytes()));
            assertTrue(
                    refusal.contains("points outside the archive")
                            || refusal.contains("not an earlier file in the archive"),
                    refusal);
        }
        byte[] whole = tree().bytes();
        for (int length : new int[] {2 * 512 + 100, 2 * 512, 5 * 512 + 3, whole.length / 1024 * 512}) {
            String cut = refusal(write("cut.tar", Arrays.copyOf(whole, length)));
            assertTrue(cut.contains("cut.tar") && cut.matches("(?s).*(damaged at|cut short).*"), cut);
        }
    }

    @Test
    void rejectsAnArchiveThatUnpacksBeyondTheLimit() throws Exception {
        byte[] tar = new TestTar().file("big", 0644, 0, 0, new byte[100_000]).bytes();
        try (Spool spool = new Spool(dir, 50_000)) {
            TarLayer layer = new TarLayer(new MergedTree(), spool);
            String refusal = assertThrows(
                            BadArchiveException.class, () -> layer.apply("bomb", new ByteArrayInputStream(tar)))
                    .getMessage();
            assertTrue(refusal.contains("unpacks to more than the limit of 50000 bytes"), refusal);
        }
    }

    @Property(tries = 500, seed = "1")
    void damagedTarsAreReadOrRefused(@ForAll long seed) throws IOException {
        Random random = new Random(seed);
        byte[] tar = tree().bytes();
        for (int i = random.nextInt(8); i >= 0; i--) {
            tar[random.nextInt(tar.length)] = (byte) random.nextInt(256);
        }
        Path directory = Files.createTempDirectory("spool");
        try (Spool spool = new Spool(directory, 1 << 20)) {
            new TarLayer(new MergedTree(), spool)
                    .apply("fuzz", new ByteArrayInputStream(tar, 0, tar.length - random.nextInt(tar.length / 2)));
        } catch (BadArchiveException e) {
            assertTrue(e.getMessage().startsWith("fuzz"), e.getMessage());
        } finally {
            Files.delete(directory);
        }
    }
}
