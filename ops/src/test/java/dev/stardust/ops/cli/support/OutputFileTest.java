package dev.stardust.ops.cli.support;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.chunk.offline.NewFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

class OutputFileTest {
    @TempDir
    Path dir;

    /** Blocks in the middle of both ways to write an output file. */
    static final class StalledExport {
        private StalledExport() {}

        public static void main(String[] args) throws IOException {
            NewFile.write(
                    Path.of(args[0], "volume.raw"),
                    disk -> OutputFile.write(Path.of(args[0], "image.tar"), out -> {
                        System.out.println("writing");
                        while (true) {
                            LockSupport.park();
                        }
                    }));
        }
    }

    @Test
    @Timeout(120)
    void aSignalLeavesNoPartialFile() throws Exception {
        Process export = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "--add-opens=java.base/jdk.internal.misc=ALL-UNNAMED",
                        "-XX:TieredStopAtLevel=1",
                        "-XX:-UsePerfData",
                        "-cp",
                        System.getProperty("java.class.path"),
                        StalledExport.class.getName(),
                        dir.toString())
                .redirectError(ProcessBuilder.Redirect.DISCARD)
                .start();
        try {
            assertEquals("writing", export.inputReader().readLine());
            assertEquals(List.of("image.tar.partial", "volume.raw.partial"), files());
            export.destroy();
            export.waitFor();
            assertEquals(List.of(), files());
        } finally {
            export.destroyForcibly();
        }
    }

    @Test
    void aFailureKeepsTheFileThatWasThere() throws IOException {
        Path target = Files.writeString(dir.resolve("image.tar"), "old");
        assertThrows(
                IOException.class,
                () -> OutputFile.write(target, out -> {
                    out.write(1);
                    throw new IOException("the node went away");
                }));
        assertEquals(List.of("image.tar"), files());
        assertEquals("old", Files.readString(target));
        OutputFile.write(target, out -> out.write('n'));
        assertEquals("n", Files.readString(target));
    }

    private List<String> files() throws IOException {
        try (Stream<Path> all = Files.list(dir)) {
            return all.map(file -> file.getFileName().toString()).sorted().toList();
        }
    }
}
