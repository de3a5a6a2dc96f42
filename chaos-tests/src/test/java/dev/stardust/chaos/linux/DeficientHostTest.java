package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Nodes whose host lacks something. The tests take it away themselves, so they run on every host. */
@Timeout(300)
class DeficientHostTest {
    /** Not a {@code @TempDir}, which logs a warning for each link that it deletes. */
    private final Path directory = Files.createTempDirectory("stardust-refusal-");

    DeficientHostTest() throws IOException {}

    @AfterEach
    void deleteDirectory() {
        External.run(60, List.of("rm", "-rf", "--", directory.toString()));
    }

    private static String doctor(Operator user) throws Exception {
        return Cli.of(user.nodes(), user.at())
                .run("doctor", "--no-boot", "--format", "{{.check}} {{.status}} {{.message}}")
                .out();
    }

    /** Java cannot delete a tree whose paths exceed PATH_MAX, whichever user runs the test. */
    private static void plantUndeletable(Path top) throws IOException {
        String script = "cd \"$0\" && for level in $(seq 20); do mkdir $1 && cd -P $1 || exit; done";
        External.run(
                60, List.of("bash", "-c", script, Files.createDirectories(top).toString(), "d".repeat(250)));
    }

    @Test
    void nodeStartsDespiteLeftoversAndReportsThemAndItsLackOfContainers() throws Exception {
        Path path = ContainerRequirements.pathWithout("systemd-nspawn", directory.resolve("bin"));
        boolean root = External.run(10, List.of("id", "-u")).strip().equals("0");
        String reason = root ? "systemd-nspawn is missing" : "does not run as root";
        try (LocalCluster nodes = new LocalCluster(directory, List.of("--hypervisor", "qemu"))) {
            nodes.add("node-1", "127.0.0.1", LocalCluster.freePortBase(1), command -> Stream.concat(
                            Stream.of("env", "PATH=" + path), command.stream())
                    .toList());
            List<String> leftovers = List.of("run/aeron", "vms/ghost", "volumes/.gone-old");
            for (String leftover : leftovers) {
                plantUndeletable(nodes.member("node-1").data().resolve(leftover));
            }
            nodes.form(Operator.LIMIT_MS);
            Operator user = new Operator(nodes, nodes.member("node-1"));
            user.out("image import --name box " + ContainerArchive.write(directory.resolve("box.tar"), "{}"));

            Cli.Answer run = user.type("run --runtime container -d box true");
            assertNotEquals(0, run.code(), run::toString);
            assertTrue(run.err().contains("node-1 cannot run containers"), run::toString);
            assertTrue(run.err().contains(reason), run::toString);
            assertEquals("", user.out("ps -q"));

            List<String> rows = doctor(user).lines().toList();
            assertTrue(
                    rows.stream().anyMatch(row -> row.startsWith("containers warning") && row.contains(reason)),
                    rows::toString);
            assertEquals(
                    leftovers.size(),
                    rows.stream()
                            .filter(row -> row.startsWith("leftovers warning"))
                            .count(),
                    rows::toString);
            assertTrue(rows.stream().anyMatch(row -> row.startsWith("kernel warning")), rows::toString);
            assertTrue(
                    rows.stream().noneMatch(row -> row.matches("(?!firewall)\\w+ warning not checked.*")),
                    rows::toString);
        }
    }

    @Test
    @Tag("soak")
    void sleepingVmKeepsItsMemoryWhileItsNodeLacksItsHypervisor() throws Exception {
        Path without = ContainerRequirements.pathWithout("qemu-system-x86_64", directory.resolve("bin"));
        AtomicReference<String> path = new AtomicReference<>(System.getenv("PATH"));
        try (LocalCluster nodes = new LocalCluster(directory, List.of("--hypervisor", "qemu"))) {
            nodes.add("node-1", "127.0.0.1", LocalCluster.freePortBase(1), command -> Stream.concat(
                            Stream.of("env", "PATH=" + path.get()), command.stream())
                    .toList());
            nodes.form(Operator.LIMIT_MS);
            Operator user = new Operator(nodes, nodes.member("node-1"));
            user.out("run -d --name z -m 32MiB");
            user.out("sleep z");

            path.set(without.toString());
            restart(user);
            String error = user.type("wake z").err();
            assertTrue(error.contains("started on QEMU") && error.contains("memory is kept"), error);
            assertFalse(error.contains("kill"), error);
            assertEquals("qemu/tcg", user.of("z", "hypervisor"));

            path.set(System.getenv("PATH"));
            restart(user);
            user.out("wake z");
            assertEquals("running", user.of("z", "state"));
        }
    }

    private static void restart(Operator user) throws IOException {
        LocalCluster.killHost(user.at());
        user.nodes().start(user.at());
        user.nodes().awaitState(user.at(), "member", Operator.LIMIT_MS);
        user.await("/vms/z", "state", "sleeping");
    }
}
