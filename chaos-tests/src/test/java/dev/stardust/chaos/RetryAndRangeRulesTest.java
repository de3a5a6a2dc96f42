package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Scans the sources for copies of the retry policy and of the HTTP range reader. */
class RetryAndRangeRulesTest {
    /** Finds a private retry constant, a loop that counts attempts, or a sleep in a catch block. */
    @Test
    void retriesUseTheRetryPolicy() throws IOException {
        Pattern own = Pattern.compile(
                "static final (long|int|Duration) (\\w+_)?(RETRY|BACKOFF|TRIES|ATTEMPTS)(_\\w+)? ="
                        + "|for \\(int (attempts?|tries|tried|failures)\\b"
                        + "|(?m)^(?<indent> ++)} catch .*\\n(\\k<indent> .*\\n)*?\\k<indent> .*(parkNanos|Thread\\.sleep)");
        // The AWS SDK runs its own retries, and the policy itself waits on a lane.
        assertEquals(Set.of("SdkBucket.java", "Lane.java"), sourcesAboveTheVmmWith(own));
    }

    @Test
    void onlyTheRangeReaderRequestsRanges() throws IOException {
        // ImageServer responds to range requests.
        assertEquals(
                Set.of("RangeReader.java", "ImageServer.java"),
                sourcesAboveTheVmmWith(Pattern.compile("(?i)\"Content-Range\"|(?-i)\"Range\"")));
    }

    private static Set<String> sourcesAboveTheVmmWith(Pattern pattern) throws IOException {
        Set<String> found = new TreeSet<>();
        for (String module : List.of("cluster", "chunk-actor", "vm-actor", "migration", "scheduler", "ops")) {
            try (Stream<Path> files = Files.walk(Cli.home().resolve(module + "/src/main/java"))) {
                for (Path file : files.filter(Files::isRegularFile).toList()) {
                    if (pattern.matcher(Files.readString(file)).find()) {
                        found.add(file.getFileName().toString());
                    }
                }
            }
        }
        return found;
    }
}
