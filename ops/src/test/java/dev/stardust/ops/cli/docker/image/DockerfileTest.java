package dev.stardust.ops.cli.docker.image;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.cli.docker.http.DockerException;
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
        assertThrows(DockerException.class, () -> one.text(Map.of("k", "v\nRUN x")));
        assertEquals(Map.of("$B", "a"), one.images());
        assertFalse(one.hasStageArguments());
        assertEquals(text, Dockerfile.parse(text, Map.of(), "two").text(Map.of()));
        assertTrue(Dockerfile.parse(text, Map.of(), "").hasStageArguments());
        assertThrows(DockerException.class, () -> Dockerfile.parse(text, Map.of(), "three"));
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
