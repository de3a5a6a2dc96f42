package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Runs commands back to back. No step waits or retries, and each goes to a randomly chosen node. */
@Tag("linux-portable")
@ExtendWith(PortableNodes.Pair.class)
class PortableSequenceTest {
    private static final long SEED = 50;
    private static final String VM = "walker";
    private static final String COPY = "follower";
    private static final String RUN = "run --hypervisor " + PortableNodes.HYPERVISOR + " --memory 128MiB --name " + VM;

    /** Prints each link with the serial number of the disk that it leads to. */
    private static final String LINKS =
            "cd /dev/disk/by-id; for l in *; do echo $l=$(cat /sys/block/$(basename $(readlink $l))/serial); done";

    private final Random random = new Random(SEED);
    private final List<String> history = new ArrayList<>();
    private PortableNodes pair;

    @BeforeEach
    void takeNodes(PortableNodes nodes) {
        pair = nodes;
    }

    @AfterEach
    void removeEverything() throws Exception {
        pair.cli().run("rm", "--force", VM, COPY).ok();
        for (String kind : List.of("snapshot", "volume", "image")) {
            for (String name :
                    pair.cli().run(kind, "ls", "-q").ok().out().lines().toList()) {
                if (name.contains(VM)) {
                    pair.cli().run(kind, "rm", name).ok();
                }
            }
        }
    }

    /** Runs a command that must succeed. {@code more} are arguments that contain spaces. */
    private String cli(String line, String... more) throws Exception {
        List<String> arguments = new ArrayList<>(List.of(line.split(" ")));
        arguments.addAll(List.of(more));
        Cli cli = Cli.of(pair.nodes(), random.nextBoolean() ? pair.first() : pair.second());
        history.add(line);
        Cli.Answer answer = cli.run(arguments.toArray(String[]::new));
        assertEquals(0, answer.code(), () -> answer + " with seed " + SEED + " after " + history);
        return answer.out().strip();
    }

    private String state() {
        return pair.vm(VM).path("state").asText();
    }

    private void assertLinks(String vm, String... serials) throws Exception {
        assertEquals(
                List.of(serials).stream()
                        .map(serial -> "virtio-" + serial + "=" + serial)
                        .toList(),
                cli("exec " + vm + " sh -c", LINKS).lines().toList(),
                history::toString);
    }

    @Test
    @Timeout(300)
    void aFinishedRunCanBeCommittedAndItsNameReused() throws Exception {
        cli(RUN + " --host node-1 busybox sh -c", "echo hello >/greeting");
        assertEquals("stopped", state());
        cli("commit " + VM + " walker-image");
        cli("rm " + VM);

        Path leftover = Files.createDirectories(
                        pair.first().data().resolve("vms").resolve(VM))
                .resolve("disk-0.delta");
        Files.writeString(leftover, "the disk of an earlier VM");
        cli(RUN + " --host node-1 -d --idle-timeout 1h --label tier=web busybox sleep 1000");
        assertLinks(VM, "disk-0");
        cli("device add " + VM + " --disk 16MiB");
        assertLinks(VM, "disk-0", "disk-1");
        cli("device rm " + VM + " disk-1");
        cli("device add " + VM + " --disk 16MiB");
        assertLinks(VM, "disk-0", "disk-2");

        cli("clone " + VM + " --name " + COPY);
        assertInherited();
        cli("kill " + VM);
        assertEquals("stopped", state());
        cli("rm " + VM);
    }

    private void assertInherited() throws Exception {
        JsonNode copy = pair.cli().run("inspect", COPY, "-o", "json").json();
        assertEquals(3600, copy.path("idleTimeoutS").asInt(), copy::toString);
        assertEquals("web", copy.at("/labels/tier").asText(), copy::toString);
    }

    @Test
    @Tag("soak")
    @Timeout(300)
    void aNewVolumeDoesNotAdoptTheDirectoryOfANamesake(@TempDir Path directory) throws Exception {
        String run = RUN + " --host node-1 --rm -v walker:/d:size=32MiB busybox";
        Path files = pair.first().data().resolve("volumes").resolve(VM);
        cli(run + " touch /d/old");
        External.run(60, List.of("cp", "-a", files.toString(), directory.toString()));
        cli("volume rm " + VM);
        External.run(60, List.of("cp", "-a", directory.resolve(VM).toString(), files.toString()));
        assertEquals("", cli(run + " ls /d"));
    }
}
