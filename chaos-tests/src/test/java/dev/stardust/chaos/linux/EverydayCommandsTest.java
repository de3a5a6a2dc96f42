package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.everyday.Row;
import dev.stardust.chaos.everyday.Shell;
import dev.stardust.ops.setup.launch.Installation;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/**
 * Checks everyday commands against the table in {@code commands.yaml}. {@code ./stardust bench podman} runs the same
 * table on podman.
 */
@Tag("linux-portable")
class EverydayCommandsTest {
    @Test
    @Timeout(600)
    @ExtendWith(PortableNodes.Pair.class)
    @Tag("soak")
    void everyCommandGivesTheListedResult(PortableNodes pair, @TempDir Path directory) throws Exception {
        Shell shell = Shell.of(
                directory,
                List.of(
                        "env",
                        "STARDUST_RESIDENT=on",
                        "XDG_RUNTIME_DIR=" + directory,
                        Installation.home().resolve("stardust").toAbsolutePath().toString()),
                pair.cli().environment());
        List<String> wrong = new ArrayList<>();
        List<String> images = pair.images();
        try {
            for (Row row : Row.all()) {
                row.ours().wrong(shell.type(row.ours().type())).ifPresent(wrong::add);
            }
        } finally {
            // Other tests have images of the same names.
            for (String image : pair.images()) {
                if (!images.contains(image)) {
                    pair.cli().run("image", "rm", image).ok();
                }
            }
        }
        assertEquals("", String.join("\n", wrong));
    }

    @Test
    void differencesFromPodmanAreDocumented() throws Exception {
        String guide = Files.readString(Installation.home().resolve("docs/guides/docker.md"));
        String section = guide.split("\n## Differences\n", 2)[1].split("\n## ", 2)[0];
        List<Row> rows = Row.all();
        assertTrue(rows.size() >= 60, () -> rows.size() + " rows");
        for (Row row : rows) {
            assertEquals(row.same(), row.why().isEmpty(), row::toString);
            assertTrue(row.same() || section.contains("\n| " + row.why() + " |"), row::toString);
        }
    }
}
