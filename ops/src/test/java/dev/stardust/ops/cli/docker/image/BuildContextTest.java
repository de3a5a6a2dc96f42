package dev.stardust.ops.cli.docker.image;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.ops.cli.docker.http.DockerException;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;
import org.apache.commons.compress.archivers.tar.TarConstants;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BuildContextTest {
    @TempDir
    Path directory;

    private int contexts;

    private static TarArchiveEntry file(String name) {
        TarArchiveEntry entry = new TarArchiveEntry(name, true);
        entry.setMode(04750);
        return entry;
    }

    private static TarArchiveEntry link(String name, byte type, Object target) {
        TarArchiveEntry entry = new TarArchiveEntry(name, type);
        entry.setLinkName(target.toString());
        return entry;
    }

    private static byte[] tar(TarArchiveEntry... entries) throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (TarArchiveOutputStream tar = new TarArchiveOutputStream(bytes)) {
            tar.setLongFileMode(TarArchiveOutputStream.LONGFILE_POSIX);
            for (TarArchiveEntry entry : entries) {
                tar.putArchiveEntry(entry);
                tar.closeArchiveEntry();
            }
        }
        return bytes.toByteArray();
    }

    private BuildContext unpack(byte[] tar) throws IOException {
        return BuildContext.unpack(new ByteArrayInputStream(tar), directory.resolve("context-" + ++contexts));
    }

    @Test
    void keepsModesAndLinksButNoSetIdBits() throws IOException {
        BuildContext context = unpack(tar(
                file("/sub/run"),
                link("Dockerfile", TarConstants.LF_SYMLINK, "sub/run"),
                link("hard", TarConstants.LF_LINK, "sub/run")));

        assertEquals(0750, (int) Files.getAttribute(context.root().resolve("hard"), "unix:mode") & 07777);
        assertEquals(Path.of("sub/run"), Files.readSymbolicLink(context.root().resolve("Dockerfile")));
        assertEquals("", context.dockerfile(""));
    }

    @Test
    void noEntryReachesOutside() throws IOException {
        Path outside = Files.createDirectory(directory.resolve("outside"));
        Path secret = Files.writeString(outside.resolve("secret"), "FROM secret");
        byte soft = TarConstants.LF_SYMLINK;
        for (byte[] hostile : List.of(
                tar(file("../outside/new")),
                tar(link("out", soft, outside), file("out/new")),
                tar(link("out", soft, outside), link("out/new", soft, "x")),
                tar(link("out", soft, outside), link("copy", TarConstants.LF_LINK, "out/secret")),
                tar(link("copy", TarConstants.LF_LINK, "../outside/secret")),
                tar(new TarArchiveEntry("pipe", TarConstants.LF_FIFO)),
                java.util.Arrays.copyOf(tar(file("cut")), 512))) {
            assertEquals(
                    400,
                    assertThrows(DockerException.class, () -> unpack(hostile)).status());
        }
        unpack(tar(link("file", soft, secret), file("file")));
        BuildContext linked = unpack(tar(link("Dockerfile", soft, secret), link(".dockerignore", soft, secret)));
        for (String name : List.of("", "../outside/secret", secret.toString())) {
            assertThrows(DockerException.class, () -> linked.dockerfile(name));
        }
        assertEquals("/dev/null", linked.ignoreFile());
        assertEquals(List.of("secret"), List.of(outside.toFile().list()));
        assertEquals("FROM secret", Files.readString(secret));
    }
}
