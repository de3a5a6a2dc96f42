package dev.stardust.chunk.format;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.concurrent.TimeUnit;

/** Inspects a file system image with external tools. */
final class Ext4Inspector {
    private Ext4Inspector() {}

    /** Returns the standard output of a program that must succeed. */
    static String output(String... command) throws Exception {
        Process process = new ProcessBuilder(command)
                .redirectError(ProcessBuilder.Redirect.DISCARD)
                .start();
        String text = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertTrue(process.waitFor(60, TimeUnit.SECONDS) && process.exitValue() == 0, Arrays.toString(command) + text);
        return text;
    }

    /** Returns the response of debugfs to a request. */
    static String look(Path image, String request) throws Exception {
        return output("debugfs", "-R", request, image.toString());
    }
}
