package dev.stardust.ops.tools.build;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ImageBuildTest {
    @TempDir
    Path work;

    /** Returns the arguments that the builder gets. */
    private String run(String context) throws IOException {
        ByteArrayOutputStream log = new ByteArrayOutputStream();
        new ImageBuild(context, null, null, Map.of("V", "2"), Map.of("k", "v"), "one", List.of())
                .run(new ImageBuilder(Path.of("/bin/echo"), Map.of()), "app", work, log, () -> false);
        return log.toString(StandardCharsets.UTF_8);
    }

    @Test
    void aLocalBuildUsesTheCacheWithItsInputsInTheDockerfile(@TempDir Path context) throws IOException {
        Files.writeString(context.resolve("Dockerfile"), "FROM a AS one\nARG V\nFROM b\n");
        Files.writeString(context.resolve("Dockerfile.dockerignore"), "secret");

        String command = run(context.toString());

        assertTrue(command.contains("--layers --file=" + work.resolve("Dockerfile") + " --build-arg=V=2"), command);
        assertFalse(command.matches("(?s).*--(label|target|no-cache).*"), command);
        String text = Files.readString(work.resolve("Dockerfile"));
        assertTrue(text.matches("FROM a AS one\nARG V\nARG STARDUST_CACHE_\\w+=1\nLABEL 'k'='v'\n"), text);
        assertEquals("secret", Files.readString(work.resolve("Dockerfile.dockerignore")));
    }

    @Test
    void aRemoteBuildWithArgumentsUsesNoCache() throws IOException {
        String command = run("https://example.invalid/app.git");

        assertTrue(command.contains("--layers=false --label=k=v --target=one --build-arg=V=2"), command);
    }
}
