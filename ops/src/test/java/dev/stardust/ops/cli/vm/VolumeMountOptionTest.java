package dev.stardust.ops.cli.vm;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.apiclient.CliException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.CharRange;
import net.jqwik.api.constraints.Chars;
import net.jqwik.api.constraints.StringLength;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class VolumeMountOptionTest {
    @Test
    void parsesVolumesIntoDeploymentFileEntries() {
        assertEquals(Map.of("name", "data", "path", "/data"), VolumeMountOption.parse("data:/data"));
        assertEquals(
                Map.of("name", "d.1_x-y", "path", "/srv/a b", "readOnly", true),
                VolumeMountOption.parse("d.1_x-y:/srv/a b:ro"));
        assertEquals(
                Map.of("name", "d", "path", "/d", "readOnly", false, "size", "2GiB"),
                VolumeMountOption.parse("d:/d:size=2GiB:rw"));
    }

    @Test
    void aPathNamesAHostDirectory() {
        String here = Path.of("").toAbsolutePath().toString();
        assertEquals(Map.of("folder", "/srv", "path", "/data"), VolumeMountOption.parse("/srv:/data/"));
        assertEquals(Map.of("folder", "/", "path", "/h", "readOnly", true), VolumeMountOption.parse("/:/h:ro,z"));
        assertEquals(Map.of("folder", here, "path", "/w"), VolumeMountOption.parse(".:/w:cached"));
        assertEquals(Map.of("folder", here + "/a b", "path", "/w"), VolumeMountOption.parse("./x/../a b/:/w"));
        assertEquals(
                Map.of("folder", Path.of(here).getParent().toString(), "path", "/w"), VolumeMountOption.parse("..:/w"));
        assertEquals(
                Map.of("folder", System.getProperty("user.home") + "/x", "path", "/w"),
                VolumeMountOption.parse("~/x:/w"));
    }

    @Test
    void aHostFileCanBeMountedWithoutLocks(@TempDir Path directory) throws IOException {
        String file = Files.createFile(directory.resolve("f")).toString();

        assertEquals(
                Map.of("folder", file, "path", "/f", "type", "file", "locks", false),
                VolumeMountOption.parse(file + ":/f:nolock"));
    }

    @ParameterizedTest
    @CsvSource({
        "/srv, expected NAME:/path",
        "/data, give it a name: -v data:/data",
        "/srv:/data:size=1GiB, does not apply to a host directory",
        "~other/x:/data, ~USER is not supported",
        ":/data, expected NAME:/path",
        "data, expected NAME:/path",
        "data:, expected NAME:/path",
        "data:/d:z, the only options after the path",
        "data:/d:ro:rw, repeats or contradicts",
        "data:/d:size=1GiB:size=1GiB, repeats or contradicts"
    })
    void errorsExplainTheCause(String text, String why) {
        CliException refused = assertThrows(CliException.class, () -> VolumeMountOption.parse(text));
        assertEquals(CliException.USAGE, refused.exitCode());
        assertTrue(refused.getMessage().contains(why), refused.getMessage());
    }

    /** Any input is either rejected with a usage error or parsed without losing a part. */
    @Property(seed = "1")
    void noInputIsMisparsed(
            @ForAll
                    @Chars({':', '/', '.', '=', '-', '_', '\n', ' '})
                    @CharRange(from = 'n', to = 's')
                    @StringLength(max = 24)
                    String text) {
        Map<String, Object> volume;
        try {
            volume = VolumeMountOption.parse(text);
        } catch (CliException e) {
            assertEquals(CliException.USAGE, e.exitCode());
            return;
        }
        boolean path = text.matches("(?s)(/|\\.\\.?[/:]).*");
        assertEquals(path, volume.containsKey("folder"), text);
        assertEquals(!path, volume.containsKey("name"), text);
        if (path) {
            assertTrue(Path.of((String) volume.get("folder")).isAbsolute(), text);
        } else {
            assertTrue(text.startsWith(volume.get("name") + ":" + volume.get("path")), text);
        }
        Set<Object> words = new HashSet<>();
        if (volume.containsKey("readOnly")) {
            words.add(volume.get("readOnly").equals(true) ? "ro" : "rw");
        }
        if (volume.containsKey("size")) {
            words.add("size=" + volume.get("size"));
        }
        List<String> parts = List.of(text.split(":", -1));
        assertEquals(words, Set.copyOf(parts.subList(2, parts.size())), text);
    }

    @Test
    void aDotBeforeALineBreakIsNotADirectory() {
        assertTrue(VolumeMountOption.parse(".\n:/data").containsKey("name"));
    }
}
