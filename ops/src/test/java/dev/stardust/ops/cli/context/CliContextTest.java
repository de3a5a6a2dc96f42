package dev.stardust.ops.cli.context;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.store.file.Tool;
import dev.stardust.ops.cli.image.TestLogins;
import dev.stardust.ops.cli.support.LocalTar;
import dev.stardust.ops.tools.build.BuildCache;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Child processes and the build cache use the command's context, not the JVM's. */
class CliContextTest {
    private static final Map<String, String> ENVIRONMENT =
            Map.of("PATH", "bin", "MARK", "own", "XDG_CACHE_HOME", "cache", "REGISTRY_AUTH_FILE", "auth.json");

    @TempDir
    Path dir;

    private final ByteArrayOutputStream err = new ByteArrayOutputStream();

    private <T> T inContext(Callable<T> work) throws ExecutionException, InterruptedException {
        FutureTask<T> task = new FutureTask<>(work);
        new CliContext(dir, ENVIRONMENT, InputStream.nullInputStream(), OutputStream.nullOutputStream(), err)
                .run(() -> {
                    task.run();
                    return 0;
                });
        return task.get();
    }

    private void install(String program, String script) throws IOException {
        Path file = Files.createDirectories(dir.resolve("bin")).resolve(program);
        Files.writeString(file, "#!/bin/sh\n" + script);
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwx------"));
    }

    @Test
    void tarUsesTheDirectoryEnvironmentAndStandardError() throws Exception {
        install("tar", "echo $MARK $PWD ${HOME-unset} $1 >&2; exit 2");
        int code = inContext(() -> {
            try (LocalTar tar = new LocalTar("-c")) {
                return tar.waitFor();
            }
        });
        assertEquals(2, code);
        assertEquals("own " + dir.toRealPath() + " unset -c\n", err.toString(StandardCharsets.UTF_8));
    }

    @Test
    void aCredentialHelperUsesTheDirectoryAndEnvironment() throws Exception {
        Files.writeString(dir.resolve("auth.json"), "{\"credsStore\": \"test\"}");
        install(
                "docker-credential-test",
                "read -r host; printf '{\"Username\": \"%s\", \"Secret\": \"s\"}' \"$MARK $PWD\"");
        String repository = "registry.invalid/app";
        assertEquals(
                "own " + dir.toRealPath(),
                inContext(() -> TestLogins.of(ENVIRONMENT, repository)).user());
    }

    @Test
    void toolsAreFoundOnlyInTheCommandsPath() throws Exception {
        install("tool", "echo $MARK $PWD");
        assertEquals("own " + dir.toRealPath(), inContext(() -> Tool.run("tool", "in a test", List.of("tool"))));
        List<String> ofJvm = List.of("sh", "-c", "echo ${MARK-unset}");
        String text = assertThrows(
                        ExecutionException.class, () -> inContext(() -> Tool.run("dash", "in a test", ofJvm)))
                .getMessage();
        assertTrue(text.contains("sh is needed in a test"), text);
        assertEquals("unset", Tool.run("dash", "in a test", ofJvm));
    }

    @Test
    void buildCacheFollowsXdgCacheHome() throws Exception {
        assertEquals(dir.resolve("cache/stardust"), inContext(BuildCache::directory));
    }
}
