package dev.stardust.chaos.soak;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.linux.ManualShell;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The checks of the tutorial that need no hosts. {@code stardust soak packages} runs its commands. */
class TutorialStepTest {
    private static final TutorialStep STEP = TutorialStep.parse(
                    """
                    ```console
                    node-1$ stardust ps   # a comment
                    db      running   node-3   ...
                    web-1   running   node-1   5s
                    web-2   running   node-2   5s
                    ```
                    """)
            .get(0);

    @Test
    void outputMayDifferInNumbersOrderAndSurvivingHosts() {
        assertEquals("stardust ps", STEP.command());
        assertEquals(
                List.of(),
                STEP.missingIn("NAME\nweb-1 running node-2 71s\nweb-3 running node-2 9s\ndb running node-3 1s"));
    }

    @Test
    void wrongHostAndMissingRowAreReported() {
        assertEquals(
                List.of("db      running   node-3   ...", "web-2   running   node-2   5s"),
                STEP.missingIn("db running node-1 1s\nweb-1 running node-1 5s"));
    }

    @Test
    void deploymentFileOnThePageIsAnExcerptOfTheExample() throws IOException {
        List<String> excerpt = ManualShell.codeLines(Files.readString(Cli.home().resolve("docs/tutorial.md")), "yaml");
        String example = "```\n" + Files.readString(Cli.home().resolve("examples/notes.yaml")) + "```";

        assertFalse(excerpt.isEmpty());
        assertEquals(
                excerpt,
                ManualShell.codeLines(example, "").stream()
                        .filter(excerpt::contains)
                        .toList());
    }
}
