package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveInputStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Compares every field of an image's configuration across import, commit, publishing and save. */
@Tag("linux-portable")
@Timeout(600)
@ExtendWith(PortableNodes.Pair.class)
class ImageConfigurationTest {
    private static final ObjectMapper JSON = new ObjectMapper();

    /** All fields of the OCI specification and of Docker, and one that neither has yet. */
    private static final String CONFIG =
            """
            {"User": "ann", "ExposedPorts": {"80/tcp": {}, "53/udp": {}}, "Env": ["PATH=/bin", "A=b=c"],
             "Entrypoint": ["sh", "-c"], "Cmd": ["busybox head -c 3000000 /dev/urandom >/tmp/file"],
             "Volumes": {"/srv": {}}, "WorkingDir": "/tmp", "Labels": {"team": "a b", "empty": ""},
             "StopSignal": "SIGQUIT", "StopTimeout": 30, "ArgsEscaped": true, "OnBuild": ["RUN true"],
             "Shell": ["/bin/sh", "-ec"], "FutureField": {"a": [1]},
             "Healthcheck": {"Test": ["CMD-SHELL", "true"], "Interval": 30000000000, "Timeout": 5000000000,
                             "StartPeriod": 1000000000, "StartInterval": 1000000000, "Retries": 4}}
            """;

    @TempDir
    Path directory;

    @AfterEach
    void cleanUp(PortableNodes pair) throws Exception {
        pair.cli().run("rm", "--force", "config-vm", "config-clone");
        for (String image : pair.images()) {
            if (image.startsWith("config-")) {
                pair.cli().run("image", "rm", image).ok();
            }
        }
    }

    private static String cli(PortableNodes pair, String command) throws Exception {
        return pair.cli().run(command.split(" ")).ok().out();
    }

    private JsonNode saved(PortableNodes pair, String image) throws Exception {
        Path file = directory.resolve(image + ".tar");
        cli(pair, "image save -o " + file + " " + image);
        try (TarArchiveInputStream tar = new TarArchiveInputStream(Files.newInputStream(file))) {
            for (TarArchiveEntry entry = tar.getNextEntry(); entry != null; entry = tar.getNextEntry()) {
                if (entry.getName().matches("[0-9a-f]{64}\\.json")) {
                    return JSON.readTree(tar.readAllBytes());
                }
            }
        }
        throw new AssertionError(file + " has no configuration");
    }

    @Test
    void everyFieldSurvivesAndCommitReportsTheSizeOfTheChanges(PortableNodes pair) throws Exception {
        Path file = ContainerArchive.write(directory.resolve("original.tar"), CONFIG);
        cli(pair, "image import --name config-a " + file);
        assertEquals(JSON.readTree(CONFIG), saved(pair, "config-a").path("config"));

        pair.run("--name", "config-vm", "config-a").ok();
        JsonNode figures = JSON.readTree(cli(pair, "commit -o json -m changed config-vm config-b"));
        long stored = figures.path("storedBytes").asLong();
        assertTrue(stored >= 3_000_000 && stored < 3_500_000, figures::toString);
        JsonNode committed = saved(pair, "config-b");
        assertEquals(JSON.readTree(CONFIG), committed.path("config"));
        assertEquals(List.of("changed"), committed.path("history").findValuesAsText("comment"));
        assertEquals(2, committed.path("history").size(), "one step for each layer");

        cli(pair, "clone config-vm --name config-clone");
        pair.awaitState("config-clone", "stopped");
        cli(pair, "commit config-clone config-e");
        assertEquals(JSON.readTree(CONFIG), saved(pair, "config-e").path("config"));

        Path site = directory.resolve("site");
        cli(pair, "image push config-b " + site);
        cli(pair, "image pull --name config-c " + site.resolve("config-b"));
        assertEquals(committed, saved(pair, "config-c"));
        cli(pair, "image import --name config-d " + directory.resolve("config-b.tar"));
        assertEquals(committed, saved(pair, "config-d"));
    }
}
