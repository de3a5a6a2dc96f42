package dev.stardust.chunk.format;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.apache.commons.compress.archivers.tar.TarConstants;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ExtFilesTest {
    private static final byte[] BINARY = {0, 1, (byte) 0xff, '"', '\n', 0};

    @TempDir
    Path dir;

    private byte[] tarOf(Path image) throws IOException {
        ByteArrayOutputStream tar = new ByteArrayOutputStream();
        ExtFiles.writeTar(image, Files.createTempDirectory(dir, "between"), tar);
        return tar.toByteArray();
    }

    private Path image(byte[] tar) throws IOException {
        Path image = Files.createTempFile(dir, "image", "");
        ArchiveImage.make(Files.write(dir.resolve("a.tar"), tar), image, Files.createDirectories(dir.resolve("made")));
        return image;
    }

    /** Returns a tar's contents and metadata, one line per entry. */
    private List<String> lines(byte[] tar) throws IOException {
        List<String> lines = new ArrayList<>();
        try (Spool spool = new Spool(dir, 1 << 20)) {
            MergedTree tree = new MergedTree();
            new TarLayer(tree, spool).apply("tar", new ByteArrayInputStream(tar));
            List<FileNode> seen = new ArrayList<>();
            tree.walk((path, node) -> {
                if (!seen.contains(node)) {
                    seen.add(node);
                }
                ByteArrayOutputStream content = new ByteArrayOutputStream();
                node.content().copyTo(content);
                StringBuilder xattrs = new StringBuilder();
                node.xattrs().forEach((key, value) -> xattrs.append(key).append(Arrays.toString(value)));
                lines.add(String.join(
                        " ",
                        path,
                        "" + seen.indexOf(node),
                        node.kind().letter(),
                        Integer.toOctalString(node.mode()),
                        node.uid() + ":" + node.gid(),
                        node.kind() == FileNode.Kind.DIRECTORY ? "" : "" + node.modifiedS(),
                        node.target(),
                        node.major() + ":" + node.minor(),
                        xattrs,
                        content.toString(StandardCharsets.ISO_8859_1)));
            });
        }
        return lines;
    }

    @Test
    void aTarRoundTripsThroughAFileSystem() throws IOException {
        byte[] tar = new TestTar()
                .directory("./", 0755)
                .directory("etc", 0711)
                .xattr("user.binary", BINARY)
                .file("etc/hello", 04750, 1000, 70_000, "hello\n".getBytes(StandardCharsets.UTF_8))
                .hardLink("again", "etc/hello")
                .file("etc/empty", "")
                .file("etc/with space \u00e9", "x")
                .symlink("short", "etc/hello")
                .symlink("long", "l/".repeat(60))
                .special("null", TarConstants.LF_CHR, 1, 3)
                .special("fifo", TarConstants.LF_FIFO, 0, 0)
                .bytes();
        byte[] first = tarOf(image(tar));
        assertEquals(lines(tar), lines(first));
        assertArrayEquals(first, tarOf(image(first)), "a registry that has it is not sent it again");
    }

    @Test
    void rejectsAnImageWithoutAnExtFileSystem() throws IOException {
        Path zeros = Files.write(dir.resolve("zeros"), new byte[1 << 20]);
        assertTrue(assertThrows(BadArchiveException.class, () -> tarOf(zeros))
                .getMessage()
                .contains("does not contain an ext2, ext3 or ext4 file system"));
    }
}
