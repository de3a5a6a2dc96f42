package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Runs a copy of {@code scripts/lint.sh} in an empty project, with stand-ins for Maven and the other scripts. */
class LintScriptTest {
    private static final String UNQUOTED = "#!/bin/sh\nrm $1\n";
    private static final int TIMEOUT_S = 60;

    @TempDir
    Path project;

    @BeforeEach
    void copyTheScript() throws IOException {
        Path scripts = Files.createDirectory(project.resolve("scripts"));
        Files.copy(Cli.home().resolve("scripts/lint.sh"), scripts.resolve("lint.sh"));
        Files.writeString(scripts.resolve("lint-exempt.txt"), "old.sh\n");
        Files.writeString(project.resolve("old.sh"), UNQUOTED);
        Path maven = Files.writeString(project.resolve("mvn"), "#!/bin/sh\n! echo \"$0 $*\" | grep -e \"$FAILING\"\n");
        Files.setPosixFilePermissions(maven, PosixFilePermissions.fromString("rwx------"));
        Files.writeString(Files.createDirectories(project.resolve("ops/target")).resolve("classpath"), "classes");
        Files.copy(maven, scripts.resolve("error-prone.sh"), StandardCopyOption.COPY_ATTRIBUTES);
        Path dashboard = Files.createDirectories(project.resolve("ops/src/dashboard"));
        Files.copy(maven, dashboard.resolve("lint.sh"), StandardCopyOption.COPY_ATTRIBUTES);
        Path suite = Files.createDirectories(project.resolve("chaos-tests/src/test/node"));
        Files.copy(maven, suite.resolve("lint.sh"), StandardCopyOption.COPY_ATTRIBUTES);
    }

    private Cli.Answer lint(String failingMavenArgument) throws IOException, InterruptedException {
        return Cli.finish(
                List.of("bash", project.resolve("scripts/lint.sh").toString()),
                Map.of("PATH", project + ":" + System.getenv("PATH"), "FAILING", failingMavenArgument),
                TIMEOUT_S);
    }

    @Test
    void checksNewScriptsWithOrWithoutAnExtensionButNotExemptOnes() throws Exception {
        lint("none").ok();

        Files.writeString(project.resolve("new.sh"), UNQUOTED);
        Files.writeString(project.resolve("new tool"), UNQUOTED);
        Cli.Answer answer = lint("none").refused(1, "the lint failed: shellcheck");

        assertTrue(
                answer.out().contains("In new.sh line 2") && answer.out().contains("In new tool line 2"), answer::out);
    }

    @ParameterizedTest
    @CsvSource({
        "spotless:check, Spotless",
        "error-prone, Error Prone",
        "classes, Biome or tsc",
        "test/node, Biome or tsc in chaos-tests"
    })
    void failsAndNamesTheStepThatFailed(String argument, String step) throws Exception {
        Cli.Answer answer = lint(argument).refused(1, "the lint failed: " + step);
        assertEquals(1, answer.err().lines().count(), answer::toString);
    }
}
