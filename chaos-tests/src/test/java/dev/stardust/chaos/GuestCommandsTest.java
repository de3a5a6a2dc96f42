package dev.stardust.chaos;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.jvm.JvmCluster;
import dev.stardust.chaos.linux.Pty;
import dev.stardust.hypervisor.libc.ListeningSockets;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.vm.machine.TestGuestFile;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests guest commands end to end: from the CLI through two nodes to the guest agent. The real agent runs as a process
 * on this host, and listens on the agent socket of a VM that runs the test guest.
 */
@Timeout(120)
class GuestCommandsTest {
    private static final int TIMEOUT_MS = 60_000;
    private static final Duration LIMIT = Duration.ofSeconds(30);
    private static final int OWN_FAILURE = 125;

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    static Path directory;

    private static LocalCluster nodes;
    private static Cli cli;
    private static Map<String, String> environment;
    private static Process agent;

    @BeforeAll
    static void startVms() throws Exception {
        nodes = new JvmCluster(directory).withRealGuests();
        int ports = LocalCluster.freePortBase(2);
        Member asked = nodes.add(1, ports);
        Member host = nodes.add(2, ports + 100);
        nodes.form(TIMEOUT_MS);
        cli = Cli.of(nodes, asked);
        environment = Map.of(
                "STARDUST_NODE",
                asked.address() + ":" + asked.portBase(),
                "STARDUST_TOKEN_FILE",
                nodes.tokenFile().toString());
        cli.run("run", "--name", "bare", "--memory", "32MiB", "--host", host.name())
                .ok();
        // A VM with a user-supplied kernel may have an agent, so the test guest is passed as one.
        String kernel = TestGuestFile.extract(directory).toString();
        cli.run("run", "--name", "web", "--memory", "32MiB", "--kernel", kernel, "--vsock", "--host", host.name())
                .ok();
        Path program = Cli.home().resolve("vm-actor/target/classes/dev/stardust/vm/guest/agent/stardust-agent");
        Path socket = host.vmDirectory("web").resolve("agent.sock");
        Files.deleteIfExists(socket); // QEMU has created its own socket at that path.
        startAgent(program, socket);
        eventually(
                "VM web is ready",
                () -> nodes.client(asked).get("/vms/web").path("ready").asBoolean());
    }

    private static void startAgent(Path program, Path socket) throws IOException {
        agent = new ProcessBuilder(program.toString(), "--unix", socket.toString())
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("agent.log").toFile())
                .start();
        eventually("the agent listens", () -> ListeningSockets.has(socket));
    }

    @AfterAll
    static void end() {
        if (agent != null) {
            agent.descendants().forEach(ProcessHandle::destroyForcibly);
            agent.destroyForcibly();
        }
        if (nodes != null) {
            nodes.close();
        }
    }

    @Test
    void execReturnsTheCommandsOutputErrorsAndExitCode() throws Exception {
        Cli.Answer answer =
                cli.run("exec", "-e", "A=b", "-w", "/usr", "web", "sh", "-c", "echo $A; pwd; echo bad >&2; exit 7");
        assertEquals(new Cli.Answer(7, "b\n/usr\n", "bad\n"), answer);
        assertEquals(143, cli.run("exec", "web", "sh", "-c", "kill -TERM $$").code());
        // With -t the guest command gets a terminal even if the CLI has none.
        cli.run("exec", "-t", "web", "test", "-t", "1").ok();
        cli.run("exec", "web", "no-such-program").refused(127, "no-such-program");
        assertTrue(cli.run("ps").ok().out().matches("(?s).*\nweb +running \\(ready\\) .*"));
    }

    @Test
    void missingVmOrAgentGivesStardustsOwnExitCode() throws Exception {
        cli.run("exec", "bare", "true").refused(OWN_FAILURE, "VM bare has no guest agent");
        cli.run("exec", "nobody", "true").refused(OWN_FAILURE, "no VM nobody");
        cli.run("attach", "web").refused(OWN_FAILURE, "web has no main command");
        cli.run("cp", "bare:/etc/hosts", directory.resolve("x").toString()).refused(6, "has no guest agent");
    }

    @Test
    void interactiveShellEchoesResizesAndHandlesInterrupts() throws Exception {
        List<String> command = Cli.command(List.of(), "exec", "-it", "web", "sh");
        String line = Stream.concat(
                        Stream.of("stty cols 91 rows 33; exec"),
                        command.stream().map(w -> "'" + w + "'"))
                .collect(Collectors.joining(" "));
        try (Pty pty = Pty.start(List.of("sh", "-c", line), environment)) {
            pty.send("stty size\r");
            pty.expect("33 91", LIMIT);
            pty.send("k");
            pty.expect("k", LIMIT); // A key is echoed before its line is complete.
            Thread.sleep(500); // A pause in typing must not close the session.
            pty.send("j");
            pty.expect("j", LIMIT);
            pty.send("\3");
            pty.expect("\n", LIMIT); // The shell has discarded the line.
            pty.send("\rsh -c 'echo u''p; exec sleep 100'\r");
            pty.expect("up", LIMIT);
            pty.send("\3");
            pty.expect("# ", LIMIT);
            pty.send("echo ended with $?\r");
            pty.expect("ended with 130", LIMIT);
            pty.send("exit 9\r");
            assertEquals(9, pty.await(LIMIT));
        }
    }

    @Test
    void pipedInputAndInterruptsReachTheCommand() throws Exception {
        Path input = directory.resolve("input");
        byte[] bytes = new byte[3_000_000];
        new Random(5).nextBytes(bytes);
        Files.write(input, bytes);
        Path output = directory.resolve("output");
        Process cat = start(List.of("exec", "-i", "web", "cat"), input, output);
        assertEquals(0, cat.waitFor());
        assertEquals(-1, Files.mismatch(input, output));

        Process trap = start(
                List.of(
                        "exec",
                        "web",
                        "sh",
                        "-c",
                        "trap 'echo caught; exit 3' INT; echo up; while :; do sleep 0.1; done"),
                Path.of("/dev/null"),
                output);
        eventually("the command has printed 'up'", () -> read(output).contains("up"));
        External.run(10, List.of("kill", "-INT", Long.toString(trap.pid())));
        assertTrue(trap.waitFor(TIMEOUT_MS, TimeUnit.MILLISECONDS));
        assertEquals(3, trap.exitValue());
        assertEquals("up\ncaught\n", read(output));
    }

    @Test
    @Tag("soak")
    void aShellWithATerminalEndsWithItsPipedInputOrOnSigterm() throws Exception {
        cli.run("exec", "-it", "web", "sh").ok();
        Path script = Files.writeString(directory.resolve("script"), "test -t 0 && (exit 7)");
        assertEquals(7, cli.fed(script, "exec", "-it", "web", "sh").code());

        Path output = directory.resolve("deaf");
        String deaf = "trap '' TERM; echo up; while :; do sleep 1; done";
        Process exec = start(List.of("exec", "-it", "web", "sh", "-c", deaf), Path.of("/dev/null"), output);
        eventually("the command has printed 'up'", () -> read(output).contains("up"));
        exec.destroy();
        assertTrue(exec.waitFor(TIMEOUT_MS, TimeUnit.MILLISECONDS));
        assertEquals(143, exec.exitValue());
    }

    private static Process start(List<String> arguments, Path input, Path output) throws Exception {
        // Tests that run in the background may have SIGINT ignored, which child processes inherit.
        List<String> command = new ArrayList<>(List.of("env", "--default-signal=INT"));
        command.addAll(Cli.command(List.of(), arguments.toArray(String[]::new)));
        ProcessBuilder builder = new ProcessBuilder(command)
                .redirectInput(input.toFile())
                .redirectOutput(output.toFile())
                .redirectError(ProcessBuilder.Redirect.INHERIT);
        builder.environment().putAll(environment);
        return builder.start();
    }

    private static String read(Path file) {
        try {
            return Files.readString(file);
        } catch (java.io.IOException e) {
            throw new java.io.UncheckedIOException(e);
        }
    }

    @Test
    void filesAndDirectoriesAreCopiedBothWays() throws Exception {
        Path source = directory.resolve("source");
        byte[] bytes = new byte[2_000_000];
        new Random(6).nextBytes(bytes);
        try (RandomAccessFile out = new RandomAccessFile(source.toFile(), "rw")) {
            out.write(bytes);
            out.setLength(40 << 20);
        }
        Files.setAttribute(source, "unix:mode", 0741);
        Path guest = Files.createDirectory(directory.resolve("guest"));
        cli.run("cp", source.toString(), "web:" + guest + "/").ok();
        assertEquals(-1, Files.mismatch(source, guest.resolve("source")));
        assertEquals(0741, (int) Files.getAttribute(guest.resolve("source"), "unix:mode") & 0777);
        Path back = directory.resolve("back");
        cli.run("cp", "web:" + guest.resolve("source"), back.toString()).ok();
        assertEquals(-1, Files.mismatch(source, back));
        assertEquals(0741, (int) Files.getAttribute(back, "unix:mode") & 0777);
        assertEquals(
                "text\n",
                cli.run("cp", "web:" + Files.writeString(guest.resolve("text"), "text\n"), "-")
                        .ok()
                        .out());
        cli.run("cp", "web:/no/such", back.toString()).refused(6, "/no/such");
        assertEquals(-1, Files.mismatch(source, back), "a failed copy must not change the target");

        Path tree = Files.createDirectories(directory.resolve("tree/sub"));
        Files.writeString(tree.resolve("file"), "in a tree");
        cli.run("cp", tree.getParent().toString(), "web:" + guest.resolve("tree"))
                .ok();
        assertEquals("in a tree", Files.readString(guest.resolve("tree/sub/file")));
        Files.delete(guest.resolve("tree/sub/file"));
        cli.run("cp", "-r", tree.getParent().toString(), "web:" + guest.resolve("tree"))
                .ok();
        assertEquals("in a tree", Files.readString(guest.resolve("tree/sub/file")));
        cli.run(
                        "cp",
                        "-r",
                        "web:" + guest.resolve("tree"),
                        directory.resolve("tree-back").toString())
                .ok();
        assertEquals("in a tree", Files.readString(directory.resolve("tree-back/sub/file")));
        Path tar = directory.resolve("tar");
        assertEquals(
                0,
                start(List.of("cp", "web:" + guest.resolve("tree"), "-"), Path.of("/dev/null"), tar)
                        .waitFor());
        Path unpacked = Files.createDirectory(guest.resolve("unpacked"));
        assertEquals(
                0,
                start(List.of("cp", "-", "web:" + unpacked), tar, directory.resolve("said"))
                        .waitFor());
        assertEquals("in a tree", Files.readString(unpacked.resolve("tree/sub/file")));
        for (Member member : nodes.members()) {
            Path copies = member.data().resolve("copies");
            String[] left = Files.exists(copies) ? copies.toFile().list() : new String[0];
            assertFalse(left.length > 1, Arrays.toString(left));
        }
    }
}
