package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import dev.stardust.ops.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Runs on every host: the node is started so that it cannot run containers. */
@Timeout(300)
class ContainerRefusalTest {
    /** Not a {@code @TempDir}, which logs a warning for each link that it deletes. */
    private final Path directory = Files.createTempDirectory("stardust-refusal-");

    ContainerRefusalTest() throws IOException {}

    @AfterEach
    void deleteDirectory() {
        LocalCluster.deleteTree(directory);
    }

    @Test
    void hostWithoutContainersRefusesThemWithItsReason() throws Exception {
        Path path = ContainerRequirements.pathWithout("systemd-nspawn", directory.resolve("bin"));
        boolean root = External.run(10, List.of("id", "-u")).strip().equals("0");
        String reason = root ? "systemd-nspawn is missing" : "does not run as root";
        try (LocalCluster nodes = new LocalCluster(directory, List.of("--hypervisor", "qemu"))) {
            nodes.add("node-1", "127.0.0.1", LocalCluster.freePortBase(1), command -> Stream.concat(
                            Stream.of("env", "PATH=" + path), command.stream())
                    .toList());
            nodes.form(Operator.LIMIT_MS);
            Operator user = new Operator(nodes, nodes.member("node-1"));
            user.out("image import --name box " + ContainerArchive.write(directory.resolve("box.tar"), "{}"));

            Cli.Answer run = user.type("run --runtime container -d box true");
            assertNotEquals(0, run.code(), run::toString);
            assertTrue(run.err().contains("node-1 cannot run containers"), run::toString);
            assertTrue(run.err().contains(reason), run::toString);
            assertEquals("", user.out("ps -q"));
        }
    }
}
