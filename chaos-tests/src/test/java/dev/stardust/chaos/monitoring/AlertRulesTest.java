package dev.stardust.chaos.monitoring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

/** Tests the alert rules with promtool. */
class AlertRulesTest {
    private static final Path RULES = Prometheus.EXAMPLES.resolve("alerts.yml");
    private static final Path CASES = Cli.home().resolve("chaos-tests/src/test/resources/monitoring/alerts-test.yml");

    @Test
    void alertsFireOnTimeAndResolve() throws IOException {
        String output = External.run(120, List.of(Prometheus.program("promtool"), "test", "rules", CASES.toString()));
        assertTrue(output.contains("SUCCESS"), output);
    }

    @Test
    void everyAlertIsTestedAndDocumented() throws IOException {
        assertTrue(alertsIn(RULES).contains("StardustNoQuorum"));
        assertEquals(alertsIn(RULES), alertsIn(CASES));
        assertEquals(alertsIn(RULES), alertsIn(Cli.home().resolve("docs/reference/metrics.md")));
    }

    private static Set<String> alertsIn(Path file) throws IOException {
        return Pattern.compile("Stardust[A-Z]\\w+")
                .matcher(Files.readString(file))
                .results()
                .map(MatchResult::group)
                .collect(Collectors.toSet());
    }
}
