package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Imports and runs ten images with different init systems and layouts, which {@code src/test/systems/make.sh} builds.
 */
@Tag("soak")
@Tag("linux-portable")
@Timeout(1800)
@ExtendWith(PortableNodes.Pair.class)
class SystemsTest {
    /** With norandmaps, since QEMU translates a program anew for each address that it is loaded at. */
    private static final String SYSTEM = "name: system\nvms: [{name: system, image: of-%s, memory: 512MiB, hypervisor: "
            + PortableNodes.HYPERVISOR + "," + " args: norandmaps, networks: [{type: nat}], disks: [%s]}]";

    private static PortableNodes pair;

    @BeforeAll
    static void nodes(PortableNodes given) {
        pair = given;
    }

    @AfterEach
    void removeGuest() throws Exception {
        pair.remove("system");
    }

    private static void importImage(String name, String boot) throws Exception {
        if (pair.images().contains("of-" + name)) {
            return;
        }
        Path file = BuiltImages.file(name);
        pair.cli()
                .runLong("image", "import", boot, "--name", "of-" + name, file.toString())
                .ok();
    }

    @ParameterizedTest
    @CsvSource({"scratch, a program of user 65534", "distroless, nonroot", "musl, a program of user 0", "debian, amd64"
    })
    void aContainerRunsItsCommand(String name, String says) throws Exception {
        importImage(name, "--boot");
        assertEquals(new Cli.Answer(0, says + "\n", ""), pair.run("--rm", "of-" + name));
        assertTrue(pair.cli().run("image", "inspect", "of-" + name).ok().out().contains("(layers)"));
    }

    @Test
    void committedSystemBootsOnLayers(@TempDir Path directory) throws Exception {
        String name = "systemd";
        String isUp = "systemctl is-active multi-user.target";
        importImage(name, "--boot");
        pair.cli()
                .run(
                        "deploy",
                        Files.writeString(directory.resolve("vm.yaml"), SYSTEM.formatted(name, ""))
                                .toString())
                .ok();
        awaitAgent();
        pair.cli().runLong("commit", "system", "of-layered-" + name).ok();
        pair.remove("system");

        systemBootsWithItsOwnInitAndKeepsItsData("layered-" + name, isUp, directory);

        pair.shell("system", "grep ' / overlay ' /proc/mounts");
        pair.cli().runLong("commit", "system", "of-twice-" + name).ok();
    }

    @ParameterizedTest
    @CsvSource({
        "busybox-init, test -e /tmp/up",
        "sysvinit, runlevel | grep 2",
        "cloud, grep cloud-init /etc/seeded",
        "fedora-like, systemctl is-active multi-user.target && test -d /boot/loader",
        "arch-like, systemctl is-active multi-user.target"
    })
    void systemBootsWithItsOwnInitAndKeepsItsData(String name, String isUp, @TempDir Path directory) throws Exception {
        importImage(name, "--boot");
        boolean seeded = name.equals("cloud");
        if (seeded) {
            importImage("seed", "--no-boot");
        }
        String vm = SYSTEM.formatted(name, seeded ? "{image: of-seed, readonly: true}" : "");
        pair.cli()
                .run(
                        "deploy",
                        Files.writeString(directory.resolve("vm.yaml"), vm).toString())
                .ok();
        awaitAgent();
        pair.shell("system", "echo early >/root/said");
        pair.cli()
                .runLong("exec", "system", "sh", "-c", "until " + isUp + "; do sleep 5; done")
                .ok();
        assertEquals("system\n", pair.shell("system", "uname -n"));
        pair.shell(
                "system",
                PortableNodes.ON_QEMU
                        ? "grep 10.0.2.15 /proc/net/fib_trie && grep 10.0.2.3 /etc/resolv.conf"
                        : "cut -f 2 /proc/net/route | grep -x 00000000 && grep nameserver /etc/resolv.conf");
        pair.shell("system", "echo late >>/root/said");
        pair.cli().runLong("restart", "--time", "1000", "system").ok(); // Fails unless it shuts down by itself.
        awaitAgent();
        assertEquals("early\nlate\n", pair.shell("system", "cat /root/said"));
    }

    @ParameterizedTest
    @CsvSource({"sysvinit, runlevel | grep 2", "arch-like, systemctl is-active multi-user.target"})
    void systemKeepsItsPersistentMemoryAndUnmountsIt(String name, String isUp, @TempDir Path directory)
            throws Exception {
        importImage(name, "--boot");
        String vm = SYSTEM.formatted(name, "").replace("disks: []", "persistentMemory: {size: 16MiB}");
        pair.cli()
                .run(
                        "deploy",
                        Files.writeString(directory.resolve("vm.yaml"), vm).toString())
                .ok();
        awaitAgent();
        pair.shell("system", "echo early >/run/persistent/said");
        pair.cli()
                .runLong("exec", "system", "sh", "-c", "until " + isUp + "; do sleep 5; done")
                .ok();
        pair.shell(
                "system", "PATH=/usr/local/bin:/bin stardust-memory mark late 1M && echo late >>/run/persistent/said");
        pair.cli().runLong("restart", "--time", "1000", "system").ok();
        awaitAgent();
        assertEquals(
                "early\nlate\nclean (1028 of 16384 KiB in use)\n",
                pair.shell("system", "cat /run/persistent/said; stardust-memory status"));
    }

    /** An emulated dracut may take longer than exec waits. */
    private static void awaitAgent() {
        eventually(Duration.ofMinutes(6), "the guest agent responds", () -> pair.vm("system")
                .path("ready")
                .asBoolean());
    }
}
