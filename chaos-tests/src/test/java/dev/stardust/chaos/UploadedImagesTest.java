package dev.stardust.chaos;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli.Answer;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/**
 * Imports files that the node cannot read, so that the CLI must upload them. The node has no root privileges, and the
 * files belong to another user.
 */
class UploadedImagesTest {
    private static final int TIMEOUT_MS = 60_000;
    private static final int SOMEBODY = 12_345;
    private static final int REFUSED = 6;
    private static final int CONFLICT = 4;
    private static final int NOT_FOUND = 3;
    private static final int MIB = 1 << 20;

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    static Path directory;

    private static LocalCluster nodes;
    private static Member node;
    private static Cli cli;

    @BeforeAll
    static void startCluster() throws IOException {
        nodes = new LocalCluster(directory);
        node = nodes.add("far", "127.0.0.1", LocalCluster.freePortBase(1), command -> {
            List<String> all = new ArrayList<>(List.of("setpriv", "--bounding-set=-all", "--inh-caps=-all"));
            all.addAll(command);
            return all;
        });
        nodes.form(TIMEOUT_MS);
        cli = Cli.of(nodes, node);
    }

    @AfterAll
    static void endNode() {
        if (nodes != null) {
            nodes.close();
        }
    }

    private static Path somebodys(Path file) throws IOException {
        Files.setAttribute(file, "unix:uid", SOMEBODY);
        Files.setAttribute(file, "unix:mode", Files.isDirectory(file) ? 0700 : 0600);
        return file;
    }

    private static Path disk(String name, int mib) throws IOException {
        Path file = directory.resolve(name);
        byte[] part = new byte[MIB];
        new Random(mib).nextBytes(part);
        try (OutputStream out = Files.newOutputStream(file)) {
            for (int i = 0; i < mib; i++) {
                part[i] = (byte) i;
                out.write(part);
            }
        }
        return somebodys(file);
    }

    private static String sha256(Path file) throws Exception {
        return HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(Files.readAllBytes(file)));
    }

    private static JsonNode inspect(String image) throws Exception {
        return cli.run("image", "inspect", image, "-o", "json").json();
    }

    private static List<Path> uploads() {
        try (Stream<Path> all = Files.walk(node.data().resolve("uploads"))) {
            return all.filter(Files::isRegularFile).toList();
        } catch (IOException | java.io.UncheckedIOException e) {
            return List.of(); // The directory does not exist yet, or a file has just been deleted.
        }
    }

    private static long sent() {
        return uploads().stream().mapToLong(file -> file.toFile().length()).sum();
    }

    @Test
    void interruptedUploadResumesWhenTheCommandIsRepeated() throws Exception {
        List<Path> earlier = uploads(); // The upload of a file is kept after a failed import, for the next attempt.
        Path disk = disk("disk.raw", 128);
        ProcessBuilder typed =
                new ProcessBuilder(Cli.command(List.of(), "image", "import", disk.toString(), "--name", "cut"));
        typed.environment().putAll(cli.environment());
        Process first = typed.redirectErrorStream(true)
                .redirectOutput(directory.resolve("first.log").toFile())
                .start();
        eventually("more than 4 MiB are uploaded", () -> sent() > 4 * MIB);
        first.destroyForcibly().waitFor();
        long there = sent();
        assertTrue(there > 4 * MIB && there < 128 * MIB, there + " bytes were sent before the command was killed");

        Answer second =
                cli.run("image", "import", disk.toString(), "--name", "cut").ok();
        assertTrue(second.err().contains("cut: resuming the upload at "), second::toString);
        JsonNode image = inspect("cut");
        assertEquals(sha256(disk), image.path("sha256").asText());
        assertEquals("disk.raw", image.path("source").asText());
        assertEquals(earlier, uploads(), "the upload must be deleted after the import");
    }

    @Test
    void standardInputAndDirectoriesAreUploaded() throws Exception {
        List<Path> earlier = uploads();
        Path raw = disk("small.raw", 4);
        Path packed = directory.resolve("small.qcow2");
        External.run(60, List.of("qemu-img", "convert", "-O", "qcow2", raw.toString(), packed.toString()));
        cli.fed(packed, "image", "import", "-", "--name", "piped").ok();
        assertEquals(sha256(raw), inspect("piped").path("sha256").asText());
        cli.fed(packed, "image", "import", "-").refused(2, "--name");

        Path tree = Files.createDirectories(directory.resolve("home/Tree_1.0"));
        Files.writeString(Files.createDirectory(tree.resolve("bin")).resolve("sh"), "#!");
        somebodys(tree.getParent());
        Answer imported = cli.run("image", "import", tree.toString()).ok();
        assertTrue(imported.out().startsWith("tree-1-0: "), imported::toString);
        assertEquals(earlier, uploads());

        Path page = somebodys(Files.writeString(directory.resolve("debian.qcow2"), "<!DOCTYPE html><p>Not found"));
        cli.run("image", "import", page.toString())
                .refused(REFUSED, page + " is not a disk image: it seems to be a web page");
        cli.run("image", "import", raw.toString(), "--name", "piped")
                .refused(CONFLICT, "an image named piped already exists");
    }

    @Test
    void imagesCanBeNamedTracedAndRemoved() throws Exception {
        Path raw = directory.resolve("named.raw");
        Files.write(raw, new byte[MIB]);
        cli.run("image", "import", raw.toString()).ok();
        cli.run("image", "tag", "named", "used").ok();
        cli.run("image", "tag", "named", "spare").ok();
        cli.run("image", "tag", "nmed", "x").refused(NOT_FOUND, "named");
        assertEquals("[\"spare\",\"used\"]", inspect("named").path("sharing").toString());
        String history = cli.run("image", "history", "used").ok().out();
        assertTrue(history.matches("(?s)CREATED +CREATED BY +COMMENT\n20\\S+Z +import named\\.raw *\n"), history);

        String asked = cli.run("image", "prune").ok().out();
        assertTrue(asked.contains("spare "), asked);
        assertEquals("spare", inspect("spare").path("name").asText(), "without -a, no image is removed");
        Path no = Files.writeString(directory.resolve("no"), "n\n");
        cli.fed(no, "image", "prune", "-a").ok();
        inspect("spare");
        cli.run("image", "rm", "spare").ok();
        cli.run("image", "inspect", "spare").refused(NOT_FOUND, "spare");
        assertEquals("[\"used\"]", inspect("named").path("sharing").toString());
    }
}
