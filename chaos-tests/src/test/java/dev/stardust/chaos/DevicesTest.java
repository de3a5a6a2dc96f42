package dev.stardust.chaos;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.net.Network;
import dev.stardust.chaos.net.Network.Namespace;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.vm.machine.TestGuestFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/**
 * Boots a VM with every kind of device from an ISO file, on two confined nodes in network namespaces. The tests run in
 * order and follow its network through a migration and its removal.
 */
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class DevicesTest {
    private static final int TIMEOUT_MS = 60_000;
    private static final int PORT_BASE = 7700;

    /** A socket listening on port 18080, as /proc/net/tcp shows it. */
    private static final String FORWARDED = String.format(":%04X 00000000:0000 0A", 18_080);

    private static final int USAGE = 2;
    private static final int REFUSED = 6;
    private static final String VM = "small-disc";
    private static final Pattern TAP = Pattern.compile("(?m)^[0-9]+: (sd[^:@]+)[:@].* link/ether");

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    static Path directory;

    private static Network network;
    private static LocalCluster nodes;
    private static Namespace first;
    private static Namespace second;
    private static Cli cli;
    private static Path iso;

    @BeforeAll
    static void startNodes() throws IOException {
        network = Network.create("sdd", "10.214.0.");
        first = network.add("node-1");
        second = network.add("node-2");
        nodes = new LocalCluster(directory);
        nodes.add("node-1", first.address(), PORT_BASE, first::wrap);
        nodes.add("node-2", second.address(), PORT_BASE, second::wrap);
        nodes.form(TIMEOUT_MS);
        cli = Cli.of(nodes, member(0));
        iso = iso();
    }

    @AfterAll
    static void endNodes() {
        if (nodes != null) {
            nodes.close();
        }
        if (network != null) {
            network.close();
        }
    }

    /** An ISO whose boot loader would start the test guest. */
    private static Path iso() throws IOException {
        Path content = Files.createDirectories(directory.resolve("content").resolve("isolinux"));
        Files.copy(TestGuestFile.extract(directory), content.resolve("guest.elf"));
        Files.writeString(
                content.resolve("isolinux.cfg"),
                """
                DEFAULT calm
                LABEL calm
                  KERNEL guest.elf
                  APPEND rate_mibs=0 hb_ms=200
                LABEL busy
                  KERNEL guest.elf
                  APPEND ws_mib=4 rate_mibs=20 hb_ms=200
                """);
        Path file = directory.resolve("Small Disc.iso");
        External.run(
                20,
                List.of("xorriso", "-as", "mkisofs", "-quiet", "-r", "-o", file.toString(), directory + "/content"));
        return file;
    }

    private static Member member(int index) {
        return nodes.members().get(index);
    }

    private static String ip(Namespace where, String... args) {
        List<String> command = new java.util.ArrayList<>(List.of("ip", "-n", where.name()));
        command.addAll(List.of(args));
        return External.run(10, command);
    }

    /** Returns the names of the tap devices on a host's guest bridge. */
    private static List<String> taps(Namespace where) {
        if (!ip(where, "-o", "link").contains(": sdbr0:")) {
            return List.of();
        }
        Matcher found = TAP.matcher(ip(where, "-o", "link", "show", "master", "sdbr0"));
        return found.results().map(result -> result.group(1)).toList();
    }

    /** Counts the guests behind NAT: each has a tap device, or a port that its QEMU forwards. */
    private static int networks(Namespace where) {
        String sockets = External.run(10, List.of("ip", "netns", "exec", where.name(), "cat", "/proc/net/tcp"));
        return taps(where).size() + (sockets.contains(FORWARDED) ? 1 : 0);
    }

    private static void awaitBeats(Member host) {
        long before = beats(host);
        eventually("the guest sends heartbeats on " + host.name(), () -> beats(host) > before + 3);
    }

    private static long beats(Member host) {
        return GuestLog.read(host.serialLog(VM))
                .last()
                .map(GuestLog.Heartbeat::n)
                .orElse(0L);
    }

    private static void bootIso() throws IOException, InterruptedException {
        cli.run(
                        "run",
                        iso.toString(),
                        "--iso-entry",
                        "busy",
                        "--memory",
                        "64MiB",
                        "--net",
                        "nat:18080:80",
                        "--rng",
                        "--balloon",
                        "--host",
                        "node-1")
                .ok();
        awaitBeats(member(0));
    }

    @Test
    @Order(1)
    void isoIsImportedAndBootedWithTheRequestedDevices() throws IOException, InterruptedException {
        bootIso();
        assertTrue(cli.run("image", "ls").ok().out().contains(VM));
        assertEquals(1, networks(first));
        assertTrue(Files.exists(member(0).vmDirectory(VM).resolve("console.sock")));
    }

    @Test
    @Order(2)
    void inspectShowsDevicesAndBalloonSize() throws IOException, InterruptedException {
        cli.run("balloon", VM, "16MiB").ok();
        String shown = cli.run("inspect", VM).ok().out();
        // QEMU does not report the balloon's target size.
        assertTrue(
                shown.matches("(?s).*\nhypervisor +qemu.*\nballoon.*|.*\nballoon +target\\.bytes=16\\.0 MiB.*"), shown);
        assertTrue(shown.matches("(?s).*\nrng.*\ncd.*"), shown);
        cli.run("balloon", VM, "1GiB").refused(REFUSED, "67108864 bytes");
        cli.run("balloon", VM, "much").refused(USAGE, "64MiB");
        cli.run("balloon", VM, "0MiB").ok();
    }

    @Test
    @Order(4)
    void isoIsImportedOnceAndAnUnknownBootEntryIsRefused() throws IOException, InterruptedException {
        Cli.Answer answer = cli.run("run", iso.toString(), "--name", "other", "--iso-entry", "none");
        assertTrue(answer.code() != 0 && answer.err().contains("has no entry none"), answer::toString);
        assertTrue(answer.err().contains("busy"), answer::toString);
        cli.run("rm", "--force", "other");
    }

    @Test
    @Order(5)
    @Tag("soak")
    void vmWithExtraDevicesCannotBeSavedAsABase() throws IOException, InterruptedException {
        cli.run("run", "--name", "rich", "--rng", "--save-base", "warm", "--save-when", "ready")
                .refused(REFUSED, "a base can have no devices other than disks");
        cli.run("inspect", "rich").refused(3, "rich");
    }

    @Test
    @Order(7)
    void migrationMovesDevicesAndNetwork() throws IOException, InterruptedException {
        String addresses = addresses(member(0));
        eventually(() -> assertEquals(
                "running",
                nodes.client(member(0)).get("/vms/" + VM).path("state").asText()));
        cli.run("migrate", VM, "--to", "node-2").ok();
        awaitBeats(member(1));
        assertEquals(1, networks(second));
        assertEquals(addresses, addresses(member(1)));
        eventually("the VM's network is removed from node-1", () -> networks(first) == 0);
    }

    /** Returns the MAC and IP address that the node has recorded. */
    private static String addresses(Member host) throws IOException {
        Path file = host.data().resolve("network.json");
        if (!Files.exists(file)) {
            return "the same on every host, by QEMU";
        }
        String notes = Files.readString(file);
        Matcher found = Pattern.compile("\"mac\":\"([^\"]+)\".*?\"address\":\"([^\"]+)\"")
                .matcher(notes);
        assertTrue(found.find(), notes);
        return found.group(1) + " " + found.group(2);
    }

    @Test
    @Order(8)
    void removalTearsDownTheNetwork() throws IOException, InterruptedException {
        cli.run("rm", "--force", VM).ok();
        assertEquals(0, networks(second));
        assertFalse(ip(second, "-o", "link").contains("sdbr0"));
    }
}
