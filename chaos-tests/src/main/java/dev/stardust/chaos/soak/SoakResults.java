package dev.stardust.chaos.soak;

import dev.stardust.chaos.ToolException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.Locale;
import java.util.Optional;

/** The latest result of each part of {@code soak all}, in one file for each part, beside the part's log. */
final class SoakResults {
    /** How a part ended. A part counts as interrupted until it has ended. */
    enum Outcome {
        PASSED,
        FAILED,
        TIMED_OUT,
        INTERRUPTED;

        String label() {
            return name().toLowerCase(Locale.ROOT).replace('_', ' ');
        }
    }

    /** @param fingerprint the {@link Checkout#fingerprint} of the part when it ran */
    record Result(String commit, Outcome outcome, long seconds, String fingerprint) {}

    private final Path directory;

    SoakResults(Path directory) throws IOException {
        this.directory = Files.createDirectories(directory);
    }

    Path log(SoakPart part) {
        return directory.resolve(part.name() + ".log");
    }

    Optional<Result> of(SoakPart part) throws IOException {
        Path file = file(part);
        if (!Files.exists(file)) {
            return Optional.empty();
        }
        String[] fields = Files.readString(file).strip().split(" ");
        try {
            // Results of version 0.3 have no fingerprint, and count as outdated.
            String fingerprint = fields.length > 3 ? fields[3] : "";
            return Optional.of(
                    new Result(fields[0], Outcome.valueOf(fields[1]), Long.parseLong(fields[2]), fingerprint));
        } catch (IllegalArgumentException | IndexOutOfBoundsException e) {
            throw new ToolException(ToolException.INTERNAL, file + " is damaged: delete it to run the part again", e);
        }
    }

    /** Stores a result so that it survives a crash of the machine. */
    void put(SoakPart part, Result result) throws IOException {
        Path next = Files.writeString(
                directory.resolve(part.name() + ".next"),
                result.commit() + " " + result.outcome() + " " + result.seconds() + " " + result.fingerprint() + "\n",
                StandardOpenOption.CREATE,
                StandardOpenOption.TRUNCATE_EXISTING,
                StandardOpenOption.SYNC);
        Files.move(next, file(part), StandardCopyOption.ATOMIC_MOVE);
    }

    private Path file(SoakPart part) {
        return directory.resolve(part.name() + ".result");
    }
}
