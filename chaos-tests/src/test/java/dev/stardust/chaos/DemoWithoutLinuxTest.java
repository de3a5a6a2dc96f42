package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.cli.demo.LocalCluster;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs the demo as a user who may not create a network namespace, and so gets only the part with test guests. {@link
 * DemoTest} also runs the Linux part, which doubles the time.
 */
class DemoWithoutLinuxTest {
    /** Other uses must work: mmdebstrap needs a mount namespace. */
    private static final String UNSHARE =
            """
            #!/bin/sh
            case " $* " in *" --net "*) echo "unshare: Operation not permitted" >&2; exit 1 ;; esac
            exec '%s' "$@"
            """;

    @Test
    void demoSkipsLinuxAndAllOtherChecksPass(@TempDir Path directory) throws Exception {
        Path programs = Files.createDirectory(directory.resolve("bin"));
        Path unshare = Files.writeString(
                programs.resolve("unshare"),
                UNSHARE.formatted(External.find("unshare").orElseThrow()));
        Files.setPosixFilePermissions(unshare, PosixFilePermissions.fromString("rwxr-xr-x"));
        Path files = Files.createDirectory(directory.resolve("demo"));
        // The demo frees and binds ports again minutes later, when another test may use the lower half of this range of
        // 100.
        int portBase = LocalCluster.freePortBase(8) + 50;
        // A demo that is killed at the timeout leaves its nodes running.
        try (LocalCluster cluster = new LocalCluster(files)) {
            for (int n = 1; n <= 3; n++) {
                cluster.add(n, portBase);
            }
            Cli.Answer demo = Cli.finish(
                            Cli.command(List.of(), "demo", "--folder", files.toString(), "--port-base", "" + portBase),
                            Map.of("PATH", programs + ":" + System.getenv("PATH")),
                            DemoTest.DEMO_TIMEOUT_S)
                    .ok();
            System.out.println(demo.out());
            assertEquals("", demo.err(), "the demo must print no errors");
            assertTrue(demo.out().contains("Skipping the Linux VMs: "), demo::out);
            assertTrue(demo.out().contains("downtime as the guest saw it"), demo::out);
            assertTrue(demo.out().endsWith("\n" + DemoTest.CLAIMS + " claims hold, 0 failed\n"), demo::out);
            assertFalse(Files.exists(files), "the demo's directory is left behind");
        }
    }
}
