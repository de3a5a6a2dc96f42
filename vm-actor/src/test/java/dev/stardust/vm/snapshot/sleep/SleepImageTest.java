package dev.stardust.vm.snapshot.sleep;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SleepImageTest {
    private static final SleepImage.Entry OWNER = new SleepImage.Entry("id", 3);

    @TempDir
    Path data;

    @Test
    void anImageIsValidOnceAndOnlyForItsPlacement() throws IOException {
        SleepImage image = SleepImage.of(data, "web");
        image.begin();
        assertEquals(Set.of(), SleepImage.sleeping(data));
        image.commit(Files.createDirectory(data.resolve("written")), OWNER);
        assertEquals(Set.of("web"), SleepImage.sleeping(data));
        image.requireOf(OWNER);
        assertThrows(IOException.class, () -> image.requireOf(new SleepImage.Entry("id", 5)));
        assertThrows(IOException.class, () -> image.requireOf(new SleepImage.Entry("namesake", 3)));
        image.invalidate();
        assertThrows(IOException.class, () -> image.requireOf(OWNER));
    }

    @Test
    void aLinkFromTheWorkerIsRejected() throws IOException {
        SleepImage image = SleepImage.of(data, "web");
        image.begin();
        Path written = Files.createDirectory(data.resolve("written"));
        Files.createSymbolicLink(written.resolve("memory"), Files.createFile(data.resolve("other")));
        assertThrows(IOException.class, () -> image.commit(written, OWNER));
        assertFalse(image.isValid());
    }

    @Test
    void readsVersionOne() throws Exception {
        new SleepImage(Path.of(getClass().getResource("/golden/sleep-v1").toURI())).requireOf(OWNER);
    }
}
