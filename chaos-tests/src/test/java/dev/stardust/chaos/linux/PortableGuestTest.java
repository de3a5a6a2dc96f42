package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.lab.LabLinux;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Tests commands on a running Linux guest, and its isolation from other guests. */
@Tag("linux-portable")
@Timeout(240)
@ExtendWith(PortableNodes.Pair.class)
class PortableGuestTest {
    private static final int TOGETHER = 6;

    /** Waits until all commands have started; a timeout gives a distinct exit code. */
    private static final String MEET =
            """
            mkdir -p /tmp/here
            touch /tmp/here/$1
            n=0
            while [ $(ls /tmp/here | wc -l) -lt $2 ]; do
              n=$((n + 1))
              [ $n -lt 600 ] || exit 99
              sleep 0.1
            done
            echo met $1
            exit $1
            """;

    private static final String HEALTH =
            """
            name: health
            vms:
              - name: patient
                memory: 128MiB
                hypervisor: %s
                image: busybox
                command: [sleep, "100000"]
                env: {MARK: well}
                user: "1234"
                workdir: /tmp
                health:
                  command: [sh, -c, 'test -f "$MARK" && test "$(id -u)" = 1234']
                  intervalS: 1
                  timeoutS: 20
                  retries: 2
            """;

    private static PortableNodes pair;

    @TempDir
    static Path directory;

    @BeforeAll
    static void startGuest(PortableNodes given) throws Exception {
        pair = given;
        pair.run("-d", "--name", "good", "--memory", "128MiB", "busybox", "sleep", "100000")
                .ok();
        pair.awaitReady("good");
    }

    @AfterAll
    static void removeGuest() throws Exception {
        pair.remove("good");
    }

    @Test
    void manyCommandsRunAtOnceAndEachHasItsOutputAndCode() throws Exception {
        ExecutorService threads = Executors.newFixedThreadPool(TOGETHER);
        try {
            List<Future<Cli.Answer>> answers = new ArrayList<>();
            for (int n = 1; n <= TOGETHER; n++) {
                String number = Integer.toString(n);
                answers.add(threads.submit(() ->
                        pair.cli().run("exec", "good", "sh", "-c", MEET, "meet", number, Integer.toString(TOGETHER))));
            }
            for (int n = 1; n <= TOGETHER; n++) {
                assertEquals(
                        new Cli.Answer(n, "met " + n + "\n", ""),
                        answers.get(n - 1).get());
            }
        } finally {
            threads.shutdownNow();
        }
    }

    @Test
    void inspectShowsGuestMetricsAndDevices() throws Exception {
        String shown = pair.cli().run("inspect", "good").ok().out();
        assertTrue(
                shown.matches("(?s).*\nhypervisor +" + (PortableNodes.ON_QEMU ? "qemu/tcg" : "kvm") + "\n.*"), shown);
        assertTrue(
                shown.lines()
                        .anyMatch(line -> line.matches(
                                "guest .*disk_free_bytes=[0-9.]+ .iB .*memory_available_bytes=[0-9.]+ .iB.*")),
                shown);
    }

    @Test
    @Tag("soak")
    void failingHealthCheckIsReportedAsUnhealthy() throws Exception {
        Path file = Files.writeString(directory.resolve("health.yaml"), HEALTH.formatted(PortableNodes.HYPERVISOR));
        pair.cli().run("deploy", file.toString()).ok();
        pair.awaitReady("patient");
        awaitHealth("unhealthy");
        pair.shell("patient", "touch /tmp/well");
        awaitHealth("healthy");
        pair.shell("patient", "rm /tmp/well");
        awaitHealth("unhealthy");
        String listed = pair.cli().run("ps").ok().out();
        assertTrue(
                listed.lines().anyMatch(line -> line.contains("patient") && line.contains("running (unhealthy)")),
                listed);
        pair.remove("patient");
    }

    private static void awaitHealth(String health) {
        eventually(() -> assertEquals(health, pair.vm("patient").path("health").asText()));
    }

    /** The guest sends endless random data to the agent's port. */
    @Test
    @Tag("soak")
    void guestFloodingItsAgentPortDoesNotAffectOthers() throws Exception {
        LabLinux linux = LabLinux.prepare(LabCache.ofUser());
        Path initrd = directory.resolve("hostile.cpio");
        GuestDisk.hostileInitrd(linux, initrd);
        String host = pair.vm("good").path("host").asText();
        pair.runOnQemu(
                        "--name",
                        "hostile",
                        "--host",
                        host,
                        "--memory",
                        "128MiB",
                        "--kernel",
                        linux.vmlinux().toString(),
                        "--initrd",
                        initrd.toString(),
                        "--cmdline",
                        "console=ttyS0 quiet")
                .ok();
        eventually("the guest has started to flood its agent port", () -> pair.log("hostile")
                .contains("the flood begins"));
        for (int n = 0; n < 5; n++) {
            assertEquals("well " + n + "\n", pair.shell("good", "echo well " + n));
        }
        pair.cli().run("exec", "hostile", "true").refused(125, "hostile");
        assertEquals("running", pair.vm("hostile").path("state").asText());
        assertEquals("still well\n", pair.shell("good", "echo still well"));
        assertEquals(false, pair.vm("hostile").path("ready").asBoolean());
        pair.remove("hostile");
    }
}
