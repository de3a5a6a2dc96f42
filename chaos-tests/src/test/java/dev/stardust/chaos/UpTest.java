package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.ops.setup.ShellText;
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs {@code up}, {@code down} and {@code doctor} in a shell with its own network and processes. {@code ReadmeTest}
 * covers their main path.
 */
@Tag("soak")
class UpTest {
    private static final String EXIT = "exit code ";
    private static final String DEPLOY =
            "echo '{name: d, vms: [{name: v, memory: 16MiB, args: rate_mibs=0 disk_read=0 tick_us=1000000}]}' > d.yaml && stardust deploy d.yaml";
    private static final String PID = "stardust node inspect --format '{{.pid}}'";

    @TempDir
    Path directory;

    private Process shell;

    @BeforeEach
    void startShell() throws IOException {
        Path program = Files.createDirectory(directory.resolve("bin")).resolve("stardust");
        Files.writeString(
                program,
                "#!/bin/sh\nexec "
                        + Cli.command(List.of()).stream().map(ShellText::quote).collect(Collectors.joining(" "))
                        + " \"$@\"\n");
        List<String> command = new ArrayList<>(List.of("timeout", "--foreground", "--signal=KILL", "15m", "unshare"));
        if (!ProcessUser.isRoot()) {
            command.addAll(List.of("--user", "--map-root-user"));
        }
        command.addAll(List.of("--net", "--pid", "--kill-child", "--mount-proc", "bash"));
        shell = new ProcessBuilder(command)
                .directory(directory.toFile())
                .redirectErrorStream(true)
                .start();
        run(0, "chmod +x bin/stardust; export PATH=$PWD/bin:$PATH:/usr/sbin STARDUST_DATA=$PWD/a no_proxy='*'");
        run(0, "ip link set lo up && mount -t tmpfs shm /dev/shm && mount -t tmpfs run /run");
    }

    @AfterEach
    void exitShell() throws IOException, InterruptedException {
        shell.getOutputStream().close();
        shell.waitFor();
    }

    @Test
    void interruptedAndConcurrentUpStartOneNodeThatSurvivesACrash() throws IOException {
        run(0, "stardust down && test ! -e a", "No node is running");
        run(
                0,
                "stardust up --no-image --name first --port-base 7800 & until test -e a/node.log; do sleep .1; done; kill -9 $!");
        String both =
                run(0, "stardust up --no-image & stardust up --no-image && wait $!", "first is up at 127.0.0.1:7800");
        assertEquals(1, both.lines().filter("Creating a cluster"::equals).count(), both);
        run(0, DEPLOY);
        String pid = run(0, PID);
        run(6, "XDG_CACHE_HOME=$PWD/cache stardust up --name first", "the node is running", "could not be built");
        assertEquals(pid, run(0, PID));
        run(6, "stardust up --data b --port-base 7801", "7801/tcp", "--port-base");
        run(4, "stardust up --join 127.0.0.1:9000 --token x", "already belongs");

        run(0, "kill -9 " + pid + "; chmod 644 a/token");
        run(6, "stardust doctor -o json", "no node is running", "chmod 600");
        run(6, "stardust up --no-image", "readable by other users");
        run(0, "chmod 600 a/token; stardust up --no-image", "first is up at 127.0.0.1:7800");
        run(0, "stardust down", "keep running: v");
        run(6, "stardust ps", "no node answers", "stardust up");
    }

    @Test
    void foregroundNodeKeepsItsFlagsAndBadOptionsLeaveItRunning() throws IOException {
        run(
                0,
                "STARDUST_TRUSTED_ONLY=on stardust node start --data a --name manual --port-base 7900 > log 2>&1 & until test -e a/lock; do sleep .1; done");
        run(0, "stardust up --no-image", "manual is up at 127.0.0.1:7900");
        run(2, "stardust up --name 'Not Valid'", "--name must be");
        run(2, "stardust up --join 127.0.0.1", "needs one token");
        run(2, "stardust up --join 127.0.0.1:99999 --token x", "HOST:PORT");
        run(6, "stardust up --bind 10.77.0.9", "does not have that address");
        run(6, "stardust up --bind auto", "no IPv4 default route");
        run(0, "stardust down && wait && cat a/node.yaml", "has stopped", "trusted-only: \"on\"");
        run(6, "touch empty; stardust up --token-file empty");
        run(0, "stardust up --no-image", "Starting", "manual is up at 127.0.0.1:7900");
        run(6, "echo 'typo: 1' >> a/node.yaml; stardust doctor", "unknown field 'typo'");
        run(0, "stardust down", "has stopped");
    }

    @Test
    void secondMachineJoinsAHostThatStartedOnLoopback() throws IOException {
        run(
                0,
                """
                ip netns add b && ip link add lan type veth peer name lan netns b &&
                ip address add 10.77.0.1/24 dev lan && ip link set lan up && ip route add default dev lan &&
                ip -n b address add 10.77.0.2/24 dev lan && ip -n b link set lan up && ip -n b link set lo up &&
                on_b() { STARDUST_DATA=$PWD/b STARDUST_NAME=b nsenter --net=/run/netns/b "$@"; }""");
        run(0, "stardust up --no-image --name a && " + DEPLOY, "stardust up --bind auto");
        String printed = run(0, "stardust up --no-image --bind auto", "a is up at 10.77.0.1:7700");
        String join = "on_b " + printed.substring(printed.indexOf("stardust up --join"));
        run(6, join.replace(":7700", ":7750"), "no node listens there");
        run(0, join, "b is up at 10.77.0.2:7700, in a cluster of 2 hosts");
        run(4, join.replaceFirst("[0-9a-f]{64}", "0".repeat(64)), "another cluster", "rotate-ca", "omit --join");
        assertFalse(run(0, join.replace("10.77.0.1", "10.77.0.3")).contains("Joining"));
        run(0, "on_b stardust migrate v --to b && stardust cluster status", "with TLS");
        run(4, "stardust up --bind 127.0.0.1", "cannot move the node");

        run(
                0,
                "on_b nft 'add table inet f; add chain inet f i { type filter hook input priority 0; }; add rule inet f i udp dport 7703 drop'");
        String doctor = "stardust doctor --no-boot --format '{{.host}} {{.check}} {{.status}} {{.fix}}'";
        String fix = "nft insert rule inet f i udp dport 7703 accept";
        run(0, doctor, "a firewall ok", "b certificates ok", "b firewall warning " + fix);
        run(0, "on_b " + fix + " && " + doctor, "b firewall ok");

        run(0, "on_b stardust down && rm b/node.yaml b/address && ip -n b address flush dev lan");
        run(6, "on_b stardust up", "cannot listen on 10.77.0.2:7700");
        run(4, "on_b stardust up --bind 127.0.0.1", "know it as 10.77.0.2:7700");
    }

    /** Runs a command, requires its exit code and phrases in its output, and returns the output. */
    private String run(int code, String command, String... phrases) throws IOException {
        shell.getOutputStream()
                .write(("{ " + command + "; } < /dev/null; echo " + EXIT + "$?\n").getBytes(StandardCharsets.UTF_8));
        shell.getOutputStream().flush();
        BufferedReader reader = shell.inputReader(StandardCharsets.UTF_8);
        StringBuilder output = new StringBuilder();
        String line;
        while ((line = reader.readLine()) != null && !line.startsWith(EXIT)) {
            output.append(line).append('\n');
        }
        String transcript = "$ " + command + "\n" + output;
        System.out.print(transcript);
        assertEquals(EXIT + code, line, transcript);
        for (String phrase : phrases) {
            assertTrue(output.toString().contains(phrase), () -> "no '" + phrase + "' in " + transcript);
        }
        return output.toString().strip();
    }
}
