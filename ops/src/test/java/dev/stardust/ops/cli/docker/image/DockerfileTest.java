package dev.stardust.ops.cli.docker.image;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Map;
import org.junit.jupiter.api.Test;

class DockerfileTest {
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
                Dockerfile.images(text, Map.of()));
        assertEquals(
                "pg:15",
                Dockerfile.images(text, Map.of("BASE", "pg", "TAG", "15")).get("$FULL"));
        assertEquals(Map.of("a", "a"), Dockerfile.images("# escape=`\nFROM `\n a\n", Map.of()));
    }
}
