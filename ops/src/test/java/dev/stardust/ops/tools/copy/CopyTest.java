package dev.stardust.ops.tools.copy;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.guest.agent.ArchiveEntry;
import dev.stardust.vm.guest.agent.ArchiveRecord;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class CopyTest {
    @TempDir
    Path directory;

    private final List<String> warnings = new ArrayList<>();

    private static ArchiveRecord entry(String path, boolean isDirectory, String link, boolean again, String same) {
        return new ArchiveEntry(
                        bytes(path),
                        ArchiveEntry.mode(isDirectory, link != null, 0755),
                        -1,
                        -1,
                        0,
                        0,
                        0,
                        again,
                        bytes(link),
                        bytes(same))
                .toRecord();
    }

    private static byte[] bytes(String text) {
        return text == null ? null : text.getBytes(StandardCharsets.UTF_8);
    }

    private static ArchiveRecord directory(String path) {
        return entry(path, true, null, false, null);
    }

    private static ArchiveRecord file(String path) {
        return entry(path, false, null, false, null);
    }

    private static ArchiveRecord data(String text) {
        return new ArchiveRecord(ArchiveRecord.DATA, bytes(text));
    }

    /** Returns a source that fails after these records. */
    private static Source source(ArchiveRecord... records) {
        ArrayDeque<ArchiveRecord> left = new ArrayDeque<>(List.of(records));
        return () -> {
            if (left.isEmpty()) {
                throw new IOException("broken off");
            }
            return left.poll();
        };
    }

    private void copy(Source source, Target target, String name, Path to) throws IOException {
        try (target) {
            new Copy(source, target, false, true, warnings::add, done -> {}).run(name, false, to.toString(), false);
        }
    }

    private static Target unpacking(Path to) throws IOException {
        return AgentCommand.target(LocalAgent.start(AgentCommand.unpacking(to.toString())));
    }

    private String refused(ArchiveRecord... records) throws IOException {
        Path to = directory.resolve("to");
        String message = assertThrows(IOException.class, () -> copy(source(records), unpacking(to), "x", to))
                .getMessage();
        assertArrayEquals(new String[0], directory.toFile().list(), message);
        return message;
    }

    @Test
    void aBrokenCopyLeavesNothingBehind() throws IOException {
        assertEquals("broken off", refused(file(""), data("some")));
        assertEquals(
                "broken off",
                refused(directory(""), file("/a"), data("all"), directory("/b"), file("/b/c"), data("some")));
    }

    @Test
    void aKilledCopyLeavesNothingBehind() throws Exception {
        Path to = directory.resolve("to");
        LocalAgent agent = LocalAgent.start(AgentCommand.unpacking(to.toString()));
        for (ArchiveRecord record : List.of(directory(to.toString()), file(to + "/a"), data("all"), file(to + "/b"))) {
            agent.input().write(record.encode());
        }
        agent.input().flush();
        eventually("the first file is there", () -> Files.exists(to.resolve("a")));
        agent.close();
        eventually("all is gone", () -> !Files.exists(to));
    }

    @Test
    void aGuestCannotWriteOutsideTheTarget() throws IOException {
        String outside = "invalid copy stream: an entry lies outside its parent directory";
        assertEquals(outside, refused(directory(""), file("/../escaped")));
        assertEquals(outside, refused(directory(""), file("/a/../../escaped")));
        assertEquals(outside, refused(directory(""), file("/..")));
        assertEquals(outside, refused(directory(""), file("escaped")));
        assertEquals(outside, refused(directory(""), entry("/l", false, "/tmp", false, null), file("/l/escaped")));
        assertTrue(refused(
                        directory(""),
                        entry("/l", false, "/tmp", false, null),
                        directory("/l"),
                        file("/l/escaped"),
                        ArchiveRecord.end())
                .contains("ot a directory"));
        assertEquals(
                "invalid copy stream: a hard link refers to a file that was not sent",
                refused(directory(""), entry("/shadow", false, null, false, "/../../etc/shadow")));
    }

    @Test
    void tarsGoInAndOut() throws Exception {
        Path made = Files.createDirectories(directory.resolve("made/d/e"));
        Files.writeString(made.resolve("f"), "text");
        Files.createLink(made.resolve("same"), made.resolve("f"));
        Files.createSymbolicLink(made.resolve("l"), Path.of("f"));
        Files.writeString(made.resolve("long-" + "n".repeat(200) + "é"), "long");
        for (String format : List.of("gnu", "pax")) {
            byte[] tar =
                    run("tar", "-C", directory.resolve("made").toString(), "--format=" + format, "-cf", "-", "d/e");
            Path to = Files.createDirectory(directory.resolve(format));
            copy(new TarSource(new ByteArrayInputStream(tar)), unpacking(to), "", to);
            run("diff", "-r", "--no-dereference", directory.resolve("made").toString(), to.toString());
            assertEquals(
                    Files.getAttribute(to.resolve("d/e/f"), "unix:ino"),
                    Files.getAttribute(to.resolve("d/e/same"), "unix:ino"));
        }

        ByteArrayOutputStream out = new ByteArrayOutputStream();
        Source packed = AgentCommand.source(
                LocalAgent.start(AgentCommand.packing(made.getParent().toString(), false)));
        copy(packed, new ContentTarget(out, false), "d", Path.of("-"));
        Path tar = Files.write(directory.resolve("tar"), out.toByteArray());
        Path back = Files.createDirectory(directory.resolve("back"));
        run("tar", "-C", back.toString(), "-xf", tar.toString());
        run("diff", "-r", "--no-dereference", directory.resolve("made").toString(), back.toString());

        byte[] escaping = run("tar", "-C", made.toString(), "-P", "--transform=s,f,../f,", "-cf", "-", "f");
        assertTrue(assertThrows(
                        CopyException.class,
                        () -> copy(new TarSource(new ByteArrayInputStream(escaping)), unpacking(back), "", back))
                .getMessage()
                .contains("points outside"));
    }

    @Test
    void timesBefore1970AndAfter2038SurviveInBothDirections() throws Exception {
        Path made = Files.createDirectory(directory.resolve("made"));
        List<String> times = List.of("-315619200", "2208988800", "10413792000");
        for (String time : times) {
            run("touch", "-d", "@" + time, made.resolve(time).toString());
        }
        for (String format : List.of("gnu", "pax")) {
            byte[] tar = run("tar", "-C", made.toString(), "--format=" + format, "-cf", "-", ".");
            Path to = Files.createDirectory(directory.resolve(format));
            copy(new TarSource(new ByteArrayInputStream(tar)), unpacking(to), "", to);
            ByteArrayOutputStream out = new ByteArrayOutputStream();
            copy(
                    AgentCommand.source(LocalAgent.start(AgentCommand.packing(to.toString(), false))),
                    new ContentTarget(out, false),
                    "back",
                    Path.of("-"));
            Path back = Files.write(directory.resolve("tar"), out.toByteArray());
            run("tar", "-C", to.toString(), "--warning=none", "-xf", back.toString());
            for (String time : times) {
                assertEquals(
                        Long.parseLong(time),
                        Files.getLastModifiedTime(to.resolve("back/" + time))
                                .toInstant()
                                .getEpochSecond());
            }
        }
    }

    private static byte[] run(String... command) throws Exception {
        Process process = new ProcessBuilder(command)
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        byte[] out = process.getInputStream().readAllBytes();
        assertEquals(0, process.waitFor(), new String(out, StandardCharsets.UTF_8));
        return out;
    }

    @Test
    void aProcFileOfSizeZeroIsArchivedCompletely() throws Exception {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        Source packed = AgentCommand.source(LocalAgent.start(AgentCommand.packing("/proc/version", false)));
        copy(packed, new ContentTarget(out, true), "version", Path.of("-"));
        Path tar = Files.write(directory.resolve("tar"), out.toByteArray());
        assertEquals(
                Files.readString(Path.of("/proc/version")),
                new String(run("tar", "-xOf", tar.toString()), StandardCharsets.UTF_8));
    }
}
