package dev.stardust.chaos.lab;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/** Reads complete lines from a guest's serial log. Every wait fails at the test case's timeout. */
public final class LogLines {
    /** Poll rarely, because in a single-CPU lab machine each poll takes time from the guest. */
    private static final int LOOK_MS = 200;

    private final Path file;
    private final long deadlineNs;

    LogLines(Path file, long deadlineNs) {
        this.file = file;
        this.deadlineNs = deadlineNs;
    }

    /** All lines so far, or none if the log does not exist yet. */
    public List<String> lines() {
        try {
            String text = new String(Files.readAllBytes(file), StandardCharsets.ISO_8859_1);
            return text.substring(0, text.lastIndexOf('\n') + 1)
                    .lines()
                    .map(String::strip)
                    .toList();
        } catch (NoSuchFileException e) {
            return List.of();
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read " + file, e);
        }
    }

    /**
     * Waits for a line that starts with the given text.
     *
     * @return the first such line
     */
    public String await(String beginning) {
        while (System.nanoTime() < deadlineNs) {
            Optional<String> line =
                    lines().stream().filter(l -> l.startsWith(beginning)).findFirst();
            if (line.isPresent()) {
                return line.get();
            }
            try {
                Thread.sleep(LOOK_MS);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new CaseFailure(
                        "interrupted while waiting for a guest line that starts with '" + beginning + "'");
            }
        }
        throw new CaseFailure("the case timed out waiting for a guest line that starts with '" + beginning + "'");
    }

    @Override
    public String toString() {
        return file.toString();
    }
}
