package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli.Answer;
import dev.stardust.chaos.linux.SshUser.Script;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Uses the host's ssh, scp, sftp and rsync with a busybox guest that has no SSH server, no scp and no network. */
@Tag("linux-portable")
@Timeout(400)
class PortableSshTest {
    private static final Duration LIMIT = Duration.ofMillis(PortableNodes.LIMIT_MS);

    /** Port 7 responds only after the client has closed its direction. */
    private static final String SERVERS =
            """
            echo ann:x:1000:1000::/home/ann:/bin/sh >>/etc/passwd
            mkdir /home/ann; chown 1000 /home/ann
            echo served >/var/www/index.html
            httpd -p 127.0.0.1:80 -h /var/www
            busybox nc -ll -p 7 -e md5sum </dev/null >/dev/null 2>&1 &
            """;

    private static final String TREE =
            """
            mkdir -p 'tree/a b/empty'
            head -c 2500000 /dev/urandom >tree/large
            echo text >'tree/a b/ü*'
            : >tree/nothing
            chmod 751 tree/large; chmod 700 'tree/a b'
            find tree -exec touch -d @1500000000 {} +
            """;

    private static final String SUMS = "find . -type f -exec md5sum {} + | sort";
    private static final String ATTRIBUTES = "find . -printf '%p %y %m %Ts %l\\n' | sort";

    @Test
    @ExtendWith(PortableNodes.Pair.class)
    void openSshWorksAndSurvivesAMigration(PortableNodes pair, @TempDir Path directory) throws Exception {
        start(pair, "box");
        try (SshUser user = new SshUser(directory, pair.cli())) {
            int sshPort = PortableNodes.freePort();
            Script master = user.share("-o RekeyLimit=4M -L " + sshPort + ":localhost:80 box.stardust");
            Script forwarder = user.start("exec \"$STARDUST\" port-forward box :80 :7 :9");
            user.run("ssh box.stardust <<'END'\n" + SERVERS + "END").ok();

            assertCommandsWork(user);
            assertTreesAreCopied(user);
            assertSftpWorks(user);

            forwarder.awaitOutput("box:9\n");
            List<Integer> ports = SshUser.read(forwarder.out())
                    .lines()
                    .map(line -> Integer.valueOf(line.replaceAll("Forwarding 127.0.0.1:(\\d+) -> .*", "$1")))
                    .toList();
            assertEquals("served\n", Page.get(sshPort));
            try (Socket refused = connect(ports.get(2))) {
                assertEquals(-1, refused.getInputStream().read());
            }
            assertConnectionsSurviveAMigration(pair, user, directory, ports.get(1));
            assertServerClosesFirst(sshPort);
            assertServerClosesFirst(ports.get(0));

            pair.cli().run("kill", "box").ok();
            assertDisconnected(master.await(), "stardust: ");
            forwarder.await().refused(6, "cannot connect to localhost:9: Connection refused");
            assertDisconnected(user.run("\"$STARDUST\" ssh box true"), "Run 'stardust start box'");
            // With ControlPersist, ssh discards the proxy's standard error.
            Answer persistent = user.run("ssh -o ControlMaster=auto -o ControlPersist=1 box.stardust true");
            assertTrue(persistent.err().contains("stardust: VM box is not running"), persistent::toString);
        } finally {
            pair.remove("box");
        }
    }

    @Test
    @Tag("soak")
    void theTokenDecidesAccess(PortableNodes pair, @TempDir Path directory) throws Exception {
        try {
            start(pair, "shop-1");
            for (Map.Entry<String, String> refusal : Map.of(
                            "viewer --role viewer", "but this action needs the role operator. Ask an administrator",
                            "other --role operator --prefix other", "limited to names that start with 'other'")
                    .entrySet()) {
                try (SshUser user = withToken(pair, directory, refusal.getKey())) {
                    assertDisconnected(user.run("ssh shop-1.stardust true"), refusal.getValue());
                }
            }
            try (SshUser user = withToken(pair, directory, "ann --role operator --prefix shop")) {
                Script idle = user.share("shop-1.stardust");
                assertEquals(
                        "root\n", user.run("ssh shop-1.stardust whoami").ok().out());
                assertTrue(pair.cli().run("audit", "--token", "ann").ok().out().contains("/vms/shop-1/sessions"));
                // The node closes a session after a minute without requests.
                String stalled = "ssh shop-1.stardust head -c 9000000 /dev/zero | { sleep 75; wc -c; }";
                assertEquals("9000000\n", user.run(stalled).ok().out());
                pair.cli().run("token", "revoke", "ann").ok();
                assertDisconnected(idle.await(), "revoked");
            }
        } finally {
            pair.remove("shop-1");
        }
    }

    private static SshUser withToken(PortableNodes pair, Path directory, String rights) throws Exception {
        String token = pair.cli()
                .run(("token create " + rights + " -o json").split(" "))
                .json()
                .path("token")
                .asText();
        Path file = Files.writeString(directory.resolve("token"), token);
        return new SshUser(directory, pair.cli().withVariables(Map.of("STARDUST_TOKEN_FILE", file.toString())));
    }

    private static void start(PortableNodes pair, String vm) throws Exception {
        pair.run("-d", "--name", vm, "--host", pair.first().name(), "--net", "none", "busybox", "sleep", "999")
                .ok();
    }

    private static void assertDisconnected(Answer ssh, String reason) {
        assertEquals(255, ssh.code(), ssh::toString);
        assertTrue(ssh.err().startsWith("stardust: ") && !ssh.err().contains("Received disconnect"), ssh::toString);
        assertTrue(ssh.err().contains(reason), ssh::toString);
    }

    private static void assertCommandsWork(SshUser user) throws Exception {
        assertEquals(
                new Answer(7, "input\nann 1000 /home/ann\n", "error\n"),
                user.run("echo input | \"$STARDUST\" ssh ann@box -T"
                        + " 'cat; echo $USER $(id -u) $PWD; echo error >&2; exit 7'"));
        assertEquals(143, user.run("ssh box.stardust 'kill $$'").code());
        assertEquals(new Answer(0, "y\n", ""), user.run("ssh box.stardust yes | head -1"));
        assertDisconnected(user.run("ssh bob@box.stardust true"), "there is no user bob");
        assertEquals(
                new Answer(0, "0\n", ""),
                user.run("ssh box.stardust mv /etc/passwd / && \"$STARDUST\" ssh box 'id -u; mv /passwd /etc'"));
    }

    private static void assertTreesAreCopied(SshUser user) throws Exception {
        user.run(TREE).ok();
        assertRoundTrip(user, "scp -rp tree box.stardust:new", "new", "scp -rp 'box.stardust:~/new' new");
        assertRoundTrip(user, "scp -O -rp tree box.stardust:old", "old", "scp -O -rp 'box.stardust:ol?' old");
        for (String scp : List.of("scp", "scp -O")) {
            for (String paths : List.of(" box.stardust:missing .", " tree/large box.stardust:/missing/file")) {
                Answer failed = user.run(scp + paths);
                assertEquals(1, failed.code(), failed::toString);
                assertTrue(failed.err().contains("No such file"), failed::toString);
            }
        }

        user.run("tar -chP $(which rsync) $(ldd $(which rsync) | grep -o '/[^ ]*') | ssh box.stardust tar -xC /")
                .ok();
        user.run("ln -s large tree/link; touch -h -d @1500000000 tree/link tree")
                .ok();
        assertRoundTrip(user, "rsync -a tree/ box.stardust:synced", "synced", "rsync -a box.stardust:synced/ synced");
        assertEquals(23, user.run("rsync box.stardust:missing .").code());
    }

    private static void assertRoundTrip(SshUser user, String upload, String copy, String download) throws Exception {
        String sums = user.run("cd tree; " + SUMS).ok().out();
        assertEquals(3, sums.lines().count(), sums);
        assertEquals(
                new Answer(0, sums + sums, ""),
                user.run(
                        "%s; ssh box.stardust 'cd %s; %s'; %s; cd %2$s; %3$s".formatted(upload, copy, SUMS, download)));
        assertEquals(user.run("cd tree; " + ATTRIBUTES).ok(), user.run("cd " + copy + "; " + ATTRIBUTES));
    }

    private static void assertSftpWorks(SshUser user) throws Exception {
        String listing = user.run(
                        """
                        sftp -b - box.stardust <<END
                        ln -s large new/link
                        chown 1000 new/large
                        chmod 4750 new/large
                        rename new/nothing new/renamed
                        ls -l new
                        END
                        ssh box.stardust readlink new/link
                        """)
                .ok()
                .out();
        assertTrue(
                listing.matches("(?s).*\n-rwsr-x--- +1 ann +root +2500000 Jul 14  2017 large\nlrwx.* renamed\nlarge\n"),
                listing);
    }

    private static void assertConnectionsSurviveAMigration(
            PortableNodes pair, SshUser user, Path directory, int checksumPort) throws Exception {
        byte[] data = new byte[300_000];
        new Random(1).nextBytes(data);
        Script echo = user.start(
                """
                mkfifo migrated
                { cat tree/large; cat migrated tree/large; } | ssh box.stardust 'echo started; md5sum; exit 9'
                """);
        String terminal = "cd '" + directory + "'; tty; stty cols 91 rows 33; exec ssh -F config ann@box.stardust";
        try (Pty pty = Pty.start(List.of("sh", "-c", terminal), Map.of());
                Socket socket = connect(checksumPort)) {
            pty.expect("/dev/", LIMIT);
            String device = "/dev/" + pty.expect("\r\n", LIMIT);
            pty.expect("$ ", LIMIT);
            pty.send("stty size; stat -c %U $SSH_TTY\r");
            pty.expect("33 91\r\nann\r\n", LIMIT);
            socket.getOutputStream().write(data, 0, data.length / 2);
            echo.awaitOutput("started");

            pair.cli().run("migrate", "box", "--to", pair.second().name()).ok();

            socket.getOutputStream().write(data, data.length / 2, data.length / 2);
            socket.shutdownOutput();
            assertEquals(
                    PortableMigrationTest.md5(data) + "  -\n",
                    new String(socket.getInputStream().readAllBytes(), StandardCharsets.US_ASCII));
            String sum = user.run(": >migrated; cat tree/large tree/large | md5sum")
                    .ok()
                    .out();
            assertEquals(new Answer(9, "started\n" + sum, ""), echo.await());

            user.run("stty -F " + device + " cols 120 rows 40").ok();
            pty.send(
                    "until [ \"$(stty size)\" = '40 120' ]; do sleep 1; done; sh -c 'echo re\"\"sized; exec sleep 999'\r");
            pty.expect("resized", LIMIT);
            pty.send("\u0003");
            pty.expect("$ ", LIMIT);
            pty.send("exit\r");
            assertEquals(130, pty.await(LIMIT), pty::shown);
        }
    }

    private static void assertServerClosesFirst(int port) throws Exception {
        try (Socket socket = connect(port)) {
            socket.getOutputStream().write("GET / HTTP/1.0\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
            String response = new String(socket.getInputStream().readAllBytes(), StandardCharsets.US_ASCII);
            assertTrue(response.endsWith("\r\n\r\nserved\n"), response);
        }
    }

    private static Socket connect(int port) throws Exception {
        Socket socket = new Socket(InetAddress.getLoopbackAddress(), port);
        socket.setSoTimeout(PortableNodes.LIMIT_MS);
        return socket;
    }
}
