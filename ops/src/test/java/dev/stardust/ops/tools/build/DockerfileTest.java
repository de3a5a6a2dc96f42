package dev.stardust.ops.tools.build;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.cluster.protocol.ClusterException;
import java.util.Map;
import org.junit.jupiter.api.Test;

class DockerfileTest {
    private static Map<String, String> images(String text, Map<String, String> arguments) {
        return Dockerfile.parse(text, arguments, "").images();
    }

    @Test
    void endsWithTheTargetStage() {
        String first = "ARG B=a\nFROM $B AS One\nRUN a \\\n b\n";
        String text = first + "FROM \\\n other AS two\nARG X\n";

        Dockerfile one = Dockerfile.parse(text, Map.of(), "one");
        assertEquals(first, one.text(Map.of()));
        assertEquals(first + "LABEL 'k'='$a'\"'\"'s'\n", one.text(Map.of("k", "$a's")));
        assertThrows(ClusterException.class, () -> one.text(Map.of("k", "v\nRUN x")));
        assertEquals(Map.of("$B", "a"), one.images());
        assertEquals(
                text + key(text, Map.of()) + "\n",
                Dockerfile.parse(text, Map.of(), "two").text(Map.of()));
        assertThrows(ClusterException.class, () -> Dockerfile.parse(text, Map.of(), "three"));
    }

    private static String key(String text, Map<String, String> arguments) {
        return Dockerfile.parse(text, arguments, "")
                .text(Map.of())
                .lines()
                .filter(line -> line.startsWith("ARG STARDUST_CACHE_"))
                .reduce((first, second) -> second)
                .orElseThrow();
    }

    @Test
    void theCacheKeyChangesOnlyWithTheValuesOfItsArgument() {
        String text = "ARG A=1\nARG B=\"x ${A}\"\nARG SECRET\nFROM a\nARG SECRET\nFROM b\nARG B C=2\nENV E=$B$C\n";
        String key = key(text, Map.of());

        assertEquals(key, key(text, Map.of("SECRET", "s")));
        assertEquals(key, key(text.replace("ENV E", "ENV F"), Map.of()));
        assertNotEquals(key, key(text.replace("A=1", "A=3"), Map.of()));
        assertNotEquals(key, key(text.replace("C=2", "C=3"), Map.of()));
        assertNotEquals(key, key(text, Map.of("A", "3")));
        assertNotEquals(key, key(text, Map.of("C", "")));
    }

    @Test
    void findsTheImagesButNoStages() {
        String text =
                """
                # FROM comment
                ARG BASE="db" TAG
                ARG FULL=${BASE}:${TAG:-1}
                from --platform=linux/amd64 \\
                  # between
                  $FULL AS Build
                ARG BASE=ignored
                RUN <<EOF
                FROM users;
                EOF
                FROM build
                COPY --chown=1 --from=tools:2 /a /b
                COPY --from=0 /a --from=path
                RUN --mount=type=bind,from=team/cache,target=/c true
                FROM scratch
                FROM ${BASE}${TAG:+-x}
                """;

        assertEquals(
                Map.of("$FULL", "db:1", "tools:2", "tools:2", "team/cache", "team/cache", "${BASE}${TAG:+-x}", "db"),
                images(text, Map.of()));
        assertEquals("pg:15", images(text, Map.of("BASE", "pg", "TAG", "15")).get("$FULL"));
        assertEquals(Map.of("a", "a"), images("# escape=`\nFROM `\n a\n", Map.of()));
    }
}
