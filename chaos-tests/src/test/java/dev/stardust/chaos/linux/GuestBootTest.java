package dev.stardust.chaos.linux;

import static dev.stardust.chaos.linux.QemuGuest.shell;
import static dev.stardust.testing.Eventually.await;
import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.lab.LabLinux;
import dev.stardust.vm.boot.initramfs.Initramfs;
import dev.stardust.vm.guest.agent.AgentException;
import dev.stardust.vm.guest.agent.Execution;
import dev.stardust.vm.guest.agent.ExitStatus;
import dev.stardust.vm.guest.agent.GuestAgent;
import dev.stardust.vm.guest.agent.GuestCommand;
import dev.stardust.vm.guest.agent.WorkloadStatus;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Boots real Linux guests through the guest agent, under QEMU's emulation. */
@Tag("soak")
@Tag("linux-portable")
class GuestBootTest {
    private static final long END_LIMIT_S = 20;

    /** The agent waits 30 s before it powers off a machine that no host is connected to. */
    private static final long LEAST_ABANDONED_S = 29;

    private static final long MOST_ABANDONED_S = 50;
    private static final byte[] PAGE = "a page of the host\n".getBytes(StandardCharsets.US_ASCII);

    @TempDir
    static Path work;

    private static LabLinux linux;
    private static Path root;
    private static Path own;

    @BeforeAll
    static void prepare() throws Exception {
        linux = LabLinux.prepare(LabCache.ofUser());
        root = work.resolve("root.ext4");
        GuestDisk.make(linux, work, root);
        own = work.resolve("own.cpio");
        Initramfs.own(linux.modules().directory(), false, own);
    }

    private static QemuGuest boot(String name, Path initrd, String commandLine) throws Exception {
        return QemuGuest.start(Files.createDirectory(work.resolve(name)), linux.vmlinux(), initrd, root, commandLine);
    }

    /** Returns the seconds between the close of the last connection and the power-off. */
    private static double abandon() throws Exception {
        try (QemuGuest guest = boot("abandoned", own, "stardust.root=/dev/vda")) {
            try (GuestAgent agent = guest.connect()) {
                await(agent.startWorkload(GuestCommand.of("echo", "done already"), Map.of()));
                eventually(() -> assertEquals(
                        WorkloadStatus.State.EXITED,
                        await(agent.workloadStatus()).state()));
            }
            long left = System.nanoTime();
            guest.awaitEnd(MOST_ABANDONED_S);
            return (System.nanoTime() - left) / 1e9;
        }
    }

    @Test
    void agentBootsTheRootRunsTheWorkloadAndPowersOff() throws Exception {
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", exchange -> {
            exchange.sendResponseHeaders(200, PAGE.length);
            try (OutputStream out = exchange.getResponseBody()) {
                out.write(PAGE);
            }
        });
        server.start();
        try (QemuGuest guest = boot(
                "own",
                own,
                "stardust.root=UUID=" + GuestDisk.UUID
                        + " stardust.ip=10.0.2.15/24,10.0.2.2,10.0.2.3 stardust.host=nova stardust.persistent")) {
            try (GuestAgent agent = guest.connect()) {
                System.out.printf("GuestBootTest: ready %.1f s after QEMU was started%n", guest.ageS());
                String refusal = assertThrows(AgentException.class, () -> await(agent.mountPersistentMemory()))
                        .getMessage();
                assertTrue(refusal.contains("lacks the modules nd_e820 and nd_pmem"), refusal);
                assertEquals("nova\nexit 7", shell(agent, "hostname; exit 7"));
                assertEquals(
                        "old\n",
                        shell(agent, "cat /etc/ssh/ssh_host_rsa_key"),
                        "a VM without an id must keep its SSH host key");
                assertTrue(shell(agent, "ip -4 addr show eth0").contains("10.0.2.15/24"));
                assertTrue(shell(agent, "ip route").contains("default via 10.0.2.2 dev eth0"));
                assertEquals("nameserver 10.0.2.3\n", shell(agent, "cat /etc/resolv.conf"));
                assertEquals(
                        new String(PAGE, StandardCharsets.US_ASCII),
                        shell(
                                agent,
                                "wget -q -O - http://10.0.2.2:"
                                        + server.getAddress().getPort() + "/"));
                assertEquals("1 (init) S", shell(agent, "cat /proc/1/stat").substring(0, 10));
                for (String mount : List.of("/dev/pts", "/dev/shm", "/run", "/sys/fs/cgroup")) {
                    assertTrue(shell(agent, "mount").contains(" on " + mount + " type "), mount);
                }
                assertThrows(AgentException.class, () -> await(agent.attach(new CapturedOutput())));
                await(agent.startWorkload(
                        workload(), Map.of("password", "swordfish".getBytes(StandardCharsets.US_ASCII))));
            }
            // The host closed its connection; a new connection finds the state unchanged.
            try (GuestAgent agent = guest.connect()) {
                attachedHostsGetAllAndTheConsoleToo(guest, agent);
                await(agent.shutDown());
            }
            guest.awaitEnd(END_LIMIT_S);
        } finally {
            server.stop(0);
        }
    }

    private static GuestCommand workload() {
        String script = "id -u; cat /run/secrets/password; echo; stat -c '%a %u' /run/secrets/password; echo $A;"
                + " echo wrong >&2; read line; echo got $line; sleep 0.2; exit 3";
        return new GuestCommand(List.of("sh", "-c", script), Map.of("A", "b c"), "/", "somebody", null, true);
    }

    private static void attachedHostsGetAllAndTheConsoleToo(QemuGuest guest, GuestAgent agent) throws Exception {
        assertEquals(WorkloadStatus.State.RUNNING, await(agent.workloadStatus()).state());
        AgentException second =
                assertThrows(AgentException.class, () -> await(agent.startWorkload(GuestCommand.of("true"), Map.of())));
        assertEquals(AgentException.BUSY, second.errno());
        CapturedOutput first = new CapturedOutput();
        Execution attached = first.of(await(agent.attach(first)));
        CapturedOutput other = new CapturedOutput();
        Execution leaving = other.of(await(agent.attach(other)));
        leaving.kill();
        await(attached.write("typed\n".getBytes(StandardCharsets.US_ASCII)));
        assertEquals(new ExitStatus(3, 0), await(attached.exit()));
        assertEquals("1000\nswordfish\n400 1000\nb c\ngot typed\n", first.output());
        assertEquals("wrong\n", first.errorOutput());
        CapturedOutput late = new CapturedOutput();
        assertEquals(3, await(late.of(await(agent.attach(late))).exit()).code());
        assertEquals(first.output(), late.output());
        WorkloadStatus status = await(agent.workloadStatus());
        assertEquals(WorkloadStatus.State.EXITED, status.state());
        assertEquals(new ExitStatus(3, 0), status.exit());
        guest.awaitSerial("got typed\r\n");
        assertTrue(guest.serial().contains("wrong\r\n"), guest.serial());
    }

    @Test
    void dhcpAssignsAnAddressAndThePowerButtonShutsDown() throws Exception {
        try (QemuGuest guest = boot("dhcp", own, "stardust.root=LABEL=stardust-root stardust.ip=dhcp")) {
            try (GuestAgent agent = guest.connect()) {
                assertTrue(shell(agent, "ip -4 addr show eth0").contains("10.0.2.15/24"));
                assertTrue(shell(agent, "ip route").contains("default via 10.0.2.2 dev eth0"));
                assertEquals("nameserver 10.0.2.3\n", shell(agent, "cat /etc/resolv.conf"));
                // The agent opens the button once all deferred drivers have loaded. An earlier press is lost.
                shell(agent, "until ls -l /proc/1/fd | grep -q /dev/input/event; do sleep 0.1; done");
                guest.pressPowerButton();
                guest.awaitEnd(END_LIMIT_S);
            }
        }
    }

    @Test
    void foreignInitrdBootsWithTheAgentBesideIt() throws Exception {
        Path theirs = work.resolve("theirs.cpio");
        Path agentOnly = work.resolve("agent.cpio");
        GuestDisk.initrd(linux, theirs);
        Initramfs.agentOnly(agentOnly);
        try (OutputStream out = Files.newOutputStream(theirs, java.nio.file.StandardOpenOption.APPEND)) {
            Files.copy(agentOnly, out);
        }
        try (QemuGuest guest = boot("initrd", theirs, "rdinit=/stardust-agent word stardust.id=" + "a".repeat(32))) {
            try (GuestAgent agent = guest.connect()) {
                guest.awaitSerial("initrd with 1 arguments: word");
                guest.awaitSerial("the init of the image runs");
                assertTrue(shell(agent, "cat /etc/passwd").contains("somebody"));
                assertFalse(shell(agent, "ls /").contains("stardust-agent"));
                assertNotEquals(GuestDisk.MACHINE_ID, shell(agent, "cat /etc/machine-id"));
                assertEquals("new\n", shell(agent, "cat /etc/ssh/ssh_host_rsa_key"));
                await(agent.startWorkload(GuestCommand.of("cat", "/run/secrets/a"), Map.of("a", new byte[] {'x'})));
                CapturedOutput said = new CapturedOutput();
                assertEquals(0, await(said.of(await(agent.attach(said))).exit()).code());
                assertEquals("x", said.output());
            }
            try (GuestAgent agent = guest.connect()) {
                await(agent.shutDown());
                guest.awaitEnd(END_LIMIT_S);
            }
        }
    }

    @Test
    void unattendedMachinePowersOffAfterItsWorkload() throws Exception {
        double seconds = abandon();
        assertTrue(seconds > LEAST_ABANDONED_S, seconds + " s");
    }
}
