package dev.stardust.ops.api.input;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Uploads;
import dev.stardust.ops.resource.Uploads.State;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

class UploadStoreTest {
    @TempDir
    Path dir;

    private UploadStore uploads;

    @BeforeEach
    void make() {
        uploads = new UploadStore(() -> dir.resolve("uploads"));
    }

    private static Uploads.File file(String name, String mark, String image) {
        return new Uploads.File(name, "/home/u/" + name, mark, image, 10);
    }

    private static void refused(ErrorCode code, String words, Executable what) {
        ClusterException e = assertThrows(ClusterException.class, what);
        assertEquals(code, e.code(), e.getMessage());
        assertTrue(e.getMessage().contains(words), e.getMessage());
    }

    @Test
    void resumesAnUploadAfterARestart() throws IOException {
        State begun = uploads.begin(file("a.raw", "1", "a"));
        assertEquals(0, begun.offset());
        uploads.put(begun.upload(), 0, new byte[] {1, 2, 3});
        UploadStore restarted = new UploadStore(() -> dir.resolve("uploads"));
        assertEquals(new State(begun.upload(), 3, begun.path()), restarted.begin(file("a.raw", "1", "a")));
        assertEquals(0, restarted.begin(file("a.raw", "2", null)).offset(), "it was written to since");
        restarted.put(begun.upload(), 5, new byte[] {6});
        restarted.end(begun.upload(), 8);
        assertArrayEquals(new byte[] {1, 2, 3, 0, 0, 6, 0, 0}, Files.readAllBytes(Path.of(begun.path())));
        refused(ErrorCode.CONFLICT, "from the 8 bytes already received", () -> restarted.end(begun.upload(), 7));
        restarted.deleteIfUploaded(Path.of(begun.path()));
        refused(
                ErrorCode.NOT_FOUND,
                "does not exist on this node",
                () -> restarted.put(begun.upload(), 0, new byte[1]));
    }

    @Test
    void rejectsConcurrentUploadsForOneImageName() throws IOException {
        State one = uploads.begin(file("a.raw", "1", "a"));
        refused(ErrorCode.CONFLICT, "another upload for image a", () -> uploads.begin(file("b.raw", "1", "a")));
        assertNotEquals(one.upload(), uploads.begin(file("b.raw", "1", "b")).upload());
        uploads.remove(one.upload());
        uploads.begin(file("b.raw", "1", "a"));
    }

    @Test
    void fileNamesCannotEscapeTheUploadDirectory() throws IOException {
        for (String name : new String[] {"../../x", "..", "/etc/passwd", "a\nb", "x".repeat(4000)}) {
            Path path = Path.of(uploads.begin(file(name, "1", null)).path());
            assertEquals(dir.resolve("uploads"), path.normalize().getParent().getParent(), name);
            assertTrue(Files.isRegularFile(path), name);
        }
        refused(ErrorCode.USAGE, "is not a valid upload id", () -> uploads.put("../..", 0, new byte[1]));
        refused(ErrorCode.USAGE, "is not a valid upload id", () -> uploads.remove(".."));
    }

    @Test
    void rejectsAFileThatDoesNotFitBeforeItIsSent() {
        Uploads.File large = new Uploads.File("a", "/a", "1", null, 1L << 42);
        refused(ErrorCode.REFUSED, "not enough space to upload a", () -> uploads.begin(large));
        refused(
                ErrorCode.USAGE,
                "cannot import a file of",
                () -> uploads.begin(new Uploads.File("a", "/a", "1", null, Long.MAX_VALUE)));
    }

    @Test
    void deletesAbandonedUploads() throws IOException {
        State begun = uploads.begin(file("a", "1", null));
        uploads.removeOld(Duration.ofHours(1));
        assertTrue(Files.exists(Path.of(begun.path())));
        uploads.removeOld(Duration.ZERO);
        assertFalse(Files.exists(Path.of(begun.path()).getParent()));
    }
}
