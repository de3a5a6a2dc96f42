package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;
import org.apache.commons.compress.archivers.tar.TarConstants;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Tests {@code stardust run IMAGE} as users of container tools would use it. */
@Tag("linux-portable")
@Timeout(240)
@ExtendWith(PortableNodes.Pair.class)
class PortableRunTest {
    private static final Duration LIMIT = Duration.ofSeconds(90);
    private static final String SERVE =
            """
            trap 'echo goodbye; exit 4' TERM
            mkdir /www
            echo a page of the guest >/www/index.html
            httpd -f -p 80 -h /www &
            echo the page is served
            wait
            """;

    private static PortableNodes pair;

    @BeforeAll
    static void nodes(PortableNodes given) {
        pair = given;
    }

    @Test
    @Tag("soak")
    @Timeout(900)
    void interactiveDebianShellHandlesInputInterruptsAndExitCode() throws Exception {

        List<String> command = Cli.command(
                List.of(), PortableNodes.runArguments("--rm", "-it", "--name", "shell", pair.debian(), "bash"));
        String line = Stream.concat(
                        Stream.of("stty cols 91 rows 33; exec"),
                        command.stream().map(word -> "'" + word + "'"))
                .collect(Collectors.joining(" "));
        try (Pty pty = Pty.start(List.of("sh", "-c", line), pair.cli().environment())) {
            pty.expect("# ", LIMIT);
            pty.send("uname -s; cat /etc/debian_version; tty; stty size\r");
            String shown = pty.expect("33 91", LIMIT);
            assertTrue(shown.contains("Linux\r\n12."), shown);
            assertTrue(shown.contains("\n/dev/pts/"), shown);
            pty.send("sh -c 'echo u''p; exec sleep 1000'\r");
            pty.expect("up\r\n", LIMIT);
            pty.send("\3");
            pty.send("echo ended with $?\r");
            pty.expect("ended with 130", LIMIT);
            pty.send("exit 7\r");
            assertEquals(7, pty.await(LIMIT));
        }
        pair.cli().run("inspect", "shell").refused(3, "shell");
        assertFalse(Files.exists(pair.first().vmDirectory("shell")));
        assertFalse(Files.exists(pair.second().vmDirectory("shell")));
    }

    @Test
    void publishedPortServesUntilTheVmIsStopped() throws Exception {
        int port = PortableNodes.freePort();
        int everywhere = PortableNodes.freePort();
        assertEquals(
                "pages\n",
                pair.run(
                                "-d",
                                "--name",
                                "pages",
                                "-p",
                                port + ":80",
                                "-p",
                                "0.0.0.0:" + everywhere + ":80/tcp",
                                "busybox",
                                "sh",
                                "-c",
                                SERVE)
                        .ok()
                        .out());
        eventually("the guest serves its page", () -> Page.get(port).equals("a page of the guest\n"));
        assertEquals("a page of the guest\n", Page.get("127.0.0.2", everywhere));
        if (PortableNodes.ON_QEMU) { // On KVM a port without an address is published at all of the host's.
            assertThrows(
                    IllegalStateException.class,
                    () -> Page.get("127.0.0.2", port),
                    "the port must be published only on 127.0.0.1");
        }

        // A copy changes its MAC address under a server that sends nothing by itself.
        int ofCopy = PortableNodes.freePort();
        pair.cli().run("snapshot", "create", "pages").ok();
        pair.cli()
                .run("run", "-d", "--name", "copy", "--from", "pages-1", "-p", ofCopy + ":80")
                .ok();
        pair.shell("copy", "true");
        assertEquals("a page of the guest\n", Page.get(ofCopy));
        pair.remove("copy");
        pair.cli().run("snapshot", "rm", "pages-1").ok();

        pair.shell("pages", "echo kept >/tmp/file");
        pair.cli().run("stop", "pages").ok();
        assertEquals("stopped", pair.vm("pages").path("state").asText());
        assertTrue(pair.vm("pages").path("reason").asText().startsWith("requested by "), pair.vm("pages")::toString);
        String log = pair.log("pages");
        assertTrue(log.contains("the page is served"), log);
        assertTrue(log.contains("goodbye"), log);
        assertFalse(log.contains("Power down"), log);
        String console = pair.cli().run("logs", "--console", "pages").ok().out();
        assertTrue(console.contains("Power down") && !console.contains("goodbye"), console);
        assertThrows(IllegalStateException.class, () -> Page.get(port));
        pair.cli().run("start", "pages").ok();
        assertEquals("kept\n", pair.shell("pages", "cat /tmp/file"));
        pair.cli().run("kill", "pages").ok();
        eventually(
                "the VM's reason names the sender of the signal",
                () -> pair.vm("pages").path("reason").asText().endsWith("@127.0.0.1 sent signal 9"));
        pair.remove("pages");
    }

    private static void addFilesInTmp(TarArchiveOutputStream layer) throws IOException {
        byte[] text = "seed\n".getBytes(StandardCharsets.UTF_8);
        TarArchiveEntry file = new TarArchiveEntry("tmp/seed/file");
        file.setMode(0100640);
        file.setUserId(1000);
        file.setSize(text.length);
        layer.putArchiveEntry(file);
        layer.write(text);
        layer.closeArchiveEntry();
        TarArchiveEntry link = new TarArchiveEntry("tmp/seed/link", TarConstants.LF_SYMLINK);
        link.setLinkName("file");
        layer.putArchiveEntry(link);
        layer.closeArchiveEntry();
    }

    @Test
    void containerImageHonoursDockerOptionsAndIsRemovedOnExit(@TempDir Path directory) throws Exception {
        pair.cli()
                .run(
                        "image",
                        "import",
                        "--name",
                        "box",
                        ContainerArchive.write(
                                        directory.resolve("box.tar"),
                                        """
                                        {"Entrypoint": ["/bin/busybox", "sh", "-c"], "Cmd": ["echo the image's own"],
                                         "WorkingDir": "/srv/made", "StopSignal": "SIGUSR1"}
                                        """,
                                        PortableRunTest::addFilesInTmp)
                                .toString())
                .ok();
        String look =
                """
                hostname; pwd; grep -c -e '10.1.2.3 db' -e '%s other' /etc/hosts; cat /etc/resolv.conf
                df -m /tmp/fast | tail -n 1 | tr -s ' ' | cut -d ' ' -f 2; touch /x 2>/dev/null || echo read-only
                df /tmp /tmp/in/volume | tail -n 2 | cut -c 1-5
                echo added >>/tmp/seed/link; cat /tmp/seed/file; busybox stat -c '%%a %%u %%F' /tmp/seed/file /tmp/seed/link
                df -m / | tail -n 1 | tr -s ' ' | cut -d ' ' -f 2
                """
                        .formatted(PortableNodes.GUEST_ADDRESS);
        String said = pair.run(
                        "--rm",
                        "--hostname=other",
                        "--add-host=db:10.1.2.3",
                        "--dns=9.9.9.9",
                        "--tmpfs=/tmp/fast:size=3m",
                        "--read-only",
                        "--volume=below-tmp:/tmp/in/volume:size=16MiB",
                        "--disk-size=3GiB",
                        "box",
                        "PATH=/bin; alias > /dev/null; for a in hostname grep cat df tail tr cut touch; do alias $a=\"busybox $a\"; done;"
                                + " eval '" + look.replace("'", "'\\''") + "'")
                .ok()
                .out();
        assertTrue(
                said.startsWith("other\n/srv/made\n2\nnameserver 9.9.9.9\n3\nread-only\ntmpfs\n/dev/\n"
                        + "seed\nadded\n640 1000 regular file\n777 0 symbolic link\n30"),
                said);
        pair.cli().run("volume", "rm", "below-tmp").ok();
        assertEquals(
                "passing\n",
                pair.run(
                                "-d",
                                "--rm",
                                "--name=passing",
                                "--label=team=a b",
                                "--user=ann",
                                "--env=A=b",
                                "box",
                                "trap 'exit 3' USR1; echo up; while :; do /bin/busybox sleep 1; done")
                        .ok()
                        .out());
        eventually("the guest has printed 'up'", () -> pair.log("passing").contains("up"));
        // Unlike in Docker, exec inherits only the environment: scripts rely on root and its home directory.
        String identity = "id -un; pwd; echo $A";
        assertEquals(
                "root\n/root\nb\n",
                pair.cli().run("exec", "passing", "sh", "-c", identity).ok().out());
        assertEquals(
                "passing\n",
                pair.cli().run("ps", "-q", "--filter", "label=team=a b").ok().out());
        pair.cli().run("stop", "--time=60", "passing").ok();
        assertFalse(pair.nodes()
                .client(pair.first())
                .get("/vms")
                .findValuesAsText("name")
                .contains("passing"));
        pair.cli().run("image", "rm", "box").ok();
    }

    @Test
    void nextAutoRemovedVmUsesASpareGuest() throws Exception {
        String here = "--host=" + pair.first().name();
        Path vms = pair.first().vmDirectory("handed").getParent();
        Set<String> ids = new HashSet<>();
        // A VM that is removed before its boot has been saved triggers no spare guest.
        for (int run = 0; run < 2 || spares(vms, Files::isDirectory).isEmpty(); run++) {
            assertTrue(run < 10, "no spare guest was started");
            assertTrue(ids.add(pair.runOnQemu("--rm", here, "busybox", "sh", "-c", "touch /used; cat /etc/machine-id")
                    .ok()
                    .out()));
        }
        pair.runOnQemu("-d", "--rm", "--name=handed", here, "busybox", "sleep", "1000")
                .ok();
        assertEquals(1, spares(vms, Files::isSymbolicLink).size());
        assertTrue(pair.qemu("handed").info().commandLine().orElseThrow().contains("-name spare-"));
        assertTrue(ids.add(pair.shell("handed", "cat /etc/machine-id")));
        assertEquals(
                "handed\n",
                pair.shell("handed", "hostname; grep spare /etc/hosts; ls /used 2>/dev/null; echo kept >/mine"));

        pair.cli().run("snapshot", "create", "handed").ok();
        pair.cli().run("migrate", "handed", "--to", pair.second().name()).ok();
        assertEquals("kept\n", pair.shell("handed", "sync; echo 3 >/proc/sys/vm/drop_caches; cat /mine"));
        assertEquals(List.of(), spares(vms, Files::isSymbolicLink));
        pair.remove("handed");
        pair.cli().run("snapshot", "rm", "handed-1").ok();
    }

    private static List<Path> spares(Path vms, Predicate<Path> kind) throws IOException {
        try (Stream<Path> all = Files.list(vms)) {
            return all.filter(file -> file.getFileName().toString().startsWith("spare-"))
                    .filter(kind)
                    .toList();
        }
    }

    @Test
    void invalidOrTooSmallMemoryIsRefusedWithAReason() throws Exception {
        pair.run("--rm", "--memory", "64M", "busybox", "true").refused(125, "64 MiB");
        pair.run("--rm", "--memory", "64Q", "busybox", "true").refused(125, "--memory: ");
    }

    @Test
    void exitCodeIsTheCommandsOrNamesTheFailure() throws Exception {
        assertEquals(127, pair.run("--rm", "busybox", "/no/such/program").code());
        assertEquals(126, pair.run("--rm", "busybox", "/etc/passwd").code());
        assertEquals(
                137,
                pair.run("--rm", "--init", "busybox", "sh", "-c", "kill -KILL $$")
                        .code());
        pair.run("--rm", "no-such-image", "true").refused(125, "no-such-image");
    }

    @Test
    void inputSecretsAndBothOutputStreamsArePassedSeparately(@TempDir Path directory) throws Exception {
        Path secret = Files.writeString(directory.resolve("secret"), "swordfish");
        Path input = Files.writeString(directory.resolve("input"), "typed\n");
        Cli.Answer answer = pair.cli()
                .fed(
                        input,
                        PortableNodes.runArguments(
                                "--rm",
                                "-i",
                                "-e",
                                "K=a b",
                                "--secret",
                                "word=" + secret,
                                "-w",
                                "/usr",
                                "--user",
                                "1000:1001",
                                "busybox",
                                "sh",
                                "-c",
                                "echo $K; pwd; id -u; id -g; cat /run/secrets/word; echo; cat; echo bad >&2; exit 9"));
        assertEquals(new Cli.Answer(9, "a b\n/usr\n1000\n1001\nswordfish\ntyped\n", "bad\n"), answer);
    }
}
