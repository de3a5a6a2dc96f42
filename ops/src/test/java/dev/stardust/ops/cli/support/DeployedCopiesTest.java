package dev.stardust.ops.cli.support;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.ops.cli.support.DeployedCopies.State;
import dev.stardust.ops.compose.FileCopy;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class DeployedCopiesTest {
    @Test
    void comparesOnlyTheFilesThatThisUserHasDeployed(@TempDir Path directory) throws IOException {
        DeployedCopies copies = new DeployedCopies(directory.resolve("cache"));
        Path source = Files.writeString(directory.resolve("site"), "first");
        Path other = Files.writeString(directory.resolve("other"), "first");
        FileCopy copy = new FileCopy("s", "/site", source.toString());
        copies.remember(copy, "s@1", Files.readAllBytes(source));

        assertEquals(State.CURRENT, copies.stateOf(copy, "s@1"));
        assertEquals(State.UNKNOWN, copies.stateOf(copy, "s@2"));
        assertEquals(State.UNKNOWN, copies.stateOf(new FileCopy("s", "/site", other.toString()), "s@1"));
        Files.writeString(source, "second");
        assertEquals(State.OUTDATED, copies.stateOf(copy, "s@1"));
    }
}
