package dev.stardust.ops.cli.guest;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.ops.apiclient.CliException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CommandOptionsTest {

    @TempDir
    Path dir;

    @Test
    void variablesComeFromFilesOptionsAndTheEnvironment() throws Exception {
        Path file = Files.writeString(
                dir.resolve("env"), "\uFEFF# no\r\n\r\n  A=file\r\nB=x=y\r\n # no\r\nHOME\r\nNONE\r\n");
        assertEquals(
                Map.of("A", "option", "B", "x=y", "HOME", "/me", "C", ""),
                CommandOptions.environment(List.of("A=option", "C="), List.of(file), Map.of("HOME", "/me")));
        assertThrows(CliException.class, () -> CommandOptions.environment(List.of("=x"), List.of(), Map.of()));
        assertThrows(
                CliException.class,
                () -> CommandOptions.environment(List.of(), List.of(dir.resolve("none")), Map.of()));
    }
}
