package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** The balloon of a Linux guest whose memory is a private mapping of a base, as after a cached boot, clone or restore. */
@Tag("soak")
@Tag("linux-portable")
@Timeout(240)
@ExtendWith(PortableNodes.Pair.class)
class PortableBalloonTest {
    private static final long MIN_FREED_KIB = 24 << 10;

    @Test
    void aCloneGivesMemoryBackAndStaysIntact(PortableNodes pair) throws Exception {
        pair.run(
                        "-d",
                        "--name",
                        "model",
                        "--balloon",
                        "--memory",
                        "192MiB",
                        "--tmpfs",
                        "/m:size=64m",
                        "busybox",
                        "sleep",
                        "1000")
                .ok();
        // The base has data where the clone writes later, so dropped pages do not simply read as zeros.
        pair.shell("model", "yes | dd of=/m/file bs=1M count=40 iflag=fullblock");
        pair.cli().run("clone", "model", "--name", "inflated").ok();
        pair.remove("model");
        String sum = pair.shell(
                "inflated",
                "dd if=/dev/zero of=/m/file bs=1M count=40 conv=notrunc; cp /bin/busybox /m; md5sum /m/busybox");
        long process = pair.guestProcess("inflated").pid();
        long full = anonymousKib(process);

        pair.shell("inflated", "rm /m/file");
        pair.cli().run("balloon", "inflated", "80MiB").ok();
        eventually("the guest has returned memory to the host", () -> anonymousKib(process) < full - MIN_FREED_KIB);

        assertEquals(sum, pair.shell("inflated", "md5sum /m/busybox"));
        pair.remove("inflated");
    }

    private static long anonymousKib(long pid) {
        try {
            return Files.readAllLines(Path.of("/proc/" + pid + "/status")).stream()
                    .filter(line -> line.startsWith("RssAnon:"))
                    .mapToLong(line -> Long.parseLong(line.replaceAll("\\D", "")))
                    .sum();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
