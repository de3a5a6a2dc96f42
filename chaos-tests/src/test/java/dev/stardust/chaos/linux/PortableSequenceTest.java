package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.hypervisor.libc.JvmOptions;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.stream.Stream;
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
    private static final long SEED = Long.getLong("stardust.sequence.seed", 50);
    private static final int STEPS = Integer.getInteger("stardust.sequence.steps", 40);
    private static final String VM = "walker";
    private static final String COPY = "follower";
    private static final String RUN = "run --hypervisor " + PortableNodes.HYPERVISOR + " --memory 128MiB --name " + VM;

    /** Prints each link with the serial number of the disk that it leads to. */
    private static final String LINKS =
            "cd /dev/disk/by-id; for l in *; do echo $l=$(cat /sys/block/$(basename $(readlink $l))/serial); done";

    private final Random random = new Random(SEED);
    private final List<String> history = new ArrayList<>();
    private final Set<String> taken = new HashSet<>();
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
    @Timeout(600)
    void diskNamesAndSettingsSurviveRestartsCopiesAndMigrations(@TempDir Path folder) throws Exception {
        cli(RUN + " --host node-1 -d --idle-timeout 1h --label tier=web busybox sleep 1000");
        cli("device add " + VM + " --disk 16MiB");
        cli("device add " + VM + " --disk 16MiB");
        cli("device rm " + VM + " disk-1");
        cli("restart " + VM);
        assertLinks(VM, "disk-0", "disk-2");
        cli("migrate " + VM + " --to node-2");
        assertLinks(VM, "disk-0", "disk-2");
        cli("snapshot create " + VM + " --name walker-1");
        cli("run --name " + COPY + " --from walker-1");
        assertInherited();
        cli("device add " + COPY + " --disk disk-1");
        assertLinks(COPY, "disk-0", "disk-1", "disk-2");
        cli("rm --force " + COPY);

        String bundle = folder.resolve("walker.smolmachine").toString();
        pair.cli().run(JvmOptions.ofNative(), "pack", VM, "-o", bundle).ok();
        pair.cli().run(JvmOptions.ofNative(), "run", bundle, "--name", COPY).ok();
        assertInherited();
    }

    @Test
    @Tag("soak")
    @Timeout(300)
    void aNewVolumeDoesNotAdoptTheDirectoryOfANamesake(@TempDir Path folder) throws Exception {
        String run = RUN + " --host node-1 --rm -v walker:/d:size=32MiB busybox";
        Path files = pair.first().data().resolve("volumes").resolve(VM);
        cli(run + " touch /d/old");
        External.run(60, List.of("cp", "-a", files.toString(), folder.toString()));
        cli("volume rm " + VM);
        External.run(60, List.of("cp", "-a", folder.resolve(VM).toString(), files.toString()));
        assertEquals("", cli(run + " ls /d"));
    }

    @Test
    @Tag("soak")
    @Timeout(1500)
    void anyCommandCanFollowAnyOther() throws Exception {
        String expected = "missing";
        for (int step = 0; step < STEPS; step++) {
            expected = switch (expected) {
                case "missing" -> create();
                case "running" -> changeRunning();
                case "stopped" -> changeStopped();
                case "paused" -> run(pick("unpause VM=running", "stop VM=stopped", "rm -f VM=missing"));
                default -> run(pick("wake VM=running", "exec VM true=running", "kill VM=stopped", "rm -f VM=missing"));
            };
            // Only some steps look, because looking gives the cluster time to catch up.
            if (random.nextInt(3) == 0) {
                assertEquals(!expected.equals("missing"), cli("ps -q").lines().anyMatch(VM::equals), history::toString);
                assertTrue(expected.equals("missing") || expected.equals(state()), () -> state() + " after " + history);
            }
        }
    }

    /** Prefers the choices that the walk has not taken yet. */
    private String pick(String... choices) {
        List<String> fresh =
                Stream.of(choices).filter(choice -> !taken.contains(choice)).toList();
        List<String> from = fresh.isEmpty() ? List.of(choices) : fresh;
        String choice = from.get(random.nextInt(from.size()));
        taken.add(choice);
        return choice;
    }

    /** Runs {@code COMMAND; COMMAND=STATE}, and returns the state. */
    private String run(String step) throws Exception {
        int end = step.lastIndexOf('=');
        for (String line : step.substring(0, end).split("; ", -1)) {
            cli(line.replace("RUN", RUN).replace("VM", VM).replace("COPY", COPY));
        }
        return step.substring(end + 1);
    }

    private String create() throws Exception {
        return run(
                pick(
                        "RUN -d busybox sleep 1000=running",
                        "RUN --rm busybox true; RUN -d busybox sleep 1000=running",
                        "RUN -d --rm busybox sleep 1000; exec VM true; kill VM; RUN -d busybox sleep 1000=running",
                        "RUN -d --rm busybox true; wait VM; RUN -d busybox sleep 1000=running",
                        "RUN busybox true; start VM; wait VM; rm VM; RUN -d busybox sleep 1000=running",
                        "RUN -v VM:/d:size=32MiB busybox true; volume snapshot VM --name s; volume rm VM@s; rm VM; volume rm VM=missing"));
    }

    private String changeRunning() throws Exception {

        return run(pick(
                "stop VM=stopped",
                "exec VM true; kill VM=stopped",
                "restart VM=running",
                "rm -f VM=missing",
                "pause VM=paused",
                "sleep VM=sleeping",
                "migrate VM --to " + otherHost() + "=running",
                "migrate VM --to " + otherHost() + "; pause VM=paused",
                "update VM --cpus 2; update VM --cpus 1=running",
                "clone VM --name COPY; rm -f COPY=running",
                "commit VM VM-image; image rm VM-image=running",
                "snapshot create VM --name VM-s; snapshot restore --forget VM VM-s; snapshot rm VM-s=running"));
    }

    private String otherHost() {
        return pair.vm(VM).path("host").asText().equals("node-1") ? "node-2" : "node-1";
    }

    private String changeStopped() throws Exception {
        return run(pick(
                "start VM=running",
                "rm VM=missing",
                "reset --forget VM=running",
                "update VM --cpus 2; update VM --cpus 1; start VM=running",
                "commit VM VM-image; image rm VM-image=stopped",
                "snapshot create VM --name VM-s; snapshot restore --forget VM VM-s; snapshot rm VM-s=running"));
    }
}
