package dev.stardust.chaos.linux;

import static dev.stardust.chaos.linux.ManualShell.TIMEOUT;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.ops.tools.build.CloudKernel;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Types the commands of the README's first VM and first cluster into a shell, as a new user would. The only change to
 * the commands is a temporary directory in place of {@code /var/lib} and {@code /tmp}. The shell has its own network
 * namespace, so the README's ports are free, and its own PID namespace, so no process outlives the test.
 */
@Tag("linux-portable")
class ReadmeTest {

    @TempDir
    Path directory;

    /** The output of each command, in the order in which the commands ran. */
    private final Map<String, String> outputs = new LinkedHashMap<>();

    @Test
    void firstVmWorksAsWritten() throws Exception {
        followReadme(false);
    }

    @Test
    @Tag("soak")
    void firstVmAndFirstClusterWorkAsWritten() throws Exception {
        assumeTrue(isRoot(), "not run here: cluster networks need root");
        followReadme(true);
    }

    private void followReadme(boolean withCluster) throws Exception {
        // The shell has no network, so the packages that 'image build' downloads must be in the cache.
        CloudKernel.newest().download();

        String readme = Files.readString(Cli.home().resolve("README.md"));
        try (ManualShell shell = startShell()) {
            shell.awaitSuccess("bash");
            // A minimal Debian has no curl, and './stardust test' does not install it.
            type(shell, "command -v curl || curl() { busybox wget -qO- \"$@\"; }");

            for (String command : commands(readme, "A first VM")) {
                type(shell, command);
            }
            assertTrue(outputOf("curl http").contains(readme), "the VM did not serve the whole README");
            assertEquals(
                    List.of("web-1"),
                    outputOf("./stardust snapshot create")
                            .lines()
                            .filter("web-1"::equals)
                            .toList());

            // The first VM has waited for the boot that 'up' started, and has resumed from it.
            type(shell, "grep 'VM busybox-.* resumes from a cached boot of its image' $STARDUST_DATA/node.log");
            checkRepeatedUpAndDoctor(shell);

            if (withCluster) {
                followFirstCluster(shell, commands(readme, "A first cluster"));
            }
            shell.type("exit");
            assertEquals(0, shell.terminal().await(TIMEOUT), shell::shown);
        }
    }

    private void followFirstCluster(ManualShell shell, List<String> commands) throws IOException, InterruptedException {
        outputs.clear();
        for (String command : commands) {
            type(shell, command);
        }
        assertTrue(outputOf("./stardust exec").lines().anyMatch("app-1"::equals), shell::shown);
        assertTrue(outputOf("curl http").lines().anyMatch(line -> line.matches("app-[1-4]")), shell::shown);
        String ps = outputOf("./stardust ps");
        assertEquals(4, runningOn(ps, "\\S+").size(), ps);
        assertEquals(2, runningOn(ps, "node-2").size(), ps);
        assertTrue(runningOn(ps, "node-2").contains("app-1"), ps);
        type(shell, "./stardust up --name single --data /var/lib/stardust-3 | grep warm-up");
        type(shell, "./stardust down --data /var/lib/stardust-3");
        type(shell, "! grep -qs 'Node[M]ain\\|warm[-]up' /proc/[0-9]*/cmdline");
    }

    private static boolean isRoot() {
        return System.getProperty("user.name").equals("root");
    }

    private void checkRepeatedUpAndDoctor(ManualShell shell) throws IOException, InterruptedException {
        type(shell, "./stardust up");
        assertFalse(outputOf("./stardust up").matches("(?s).*(Starting|Creating|Building|warm-up).*"), shell::shown);
        type(shell, "./stardust doctor --boot-timeout 3m");
        assertTrue(outputOf("./stardust doctor").matches("(?s).*ok +boot-qemu.*"), shell::shown);
        type(shell, "! ./stardust ps -a | grep doctor-");
        type(shell, "./stardust cluster status | grep 'with TLS'");
        type(shell, "test $(stat -c %a $STARDUST_DATA) = 700");
    }

    private ManualShell startShell() throws IOException {
        List<String> command = new ArrayList<>(List.of("unshare"));
        if (!isRoot()) {
            command.addAll(List.of("--user", "--map-root-user"));
        }
        command.addAll(List.of("--net", "--pid", "--kill-child", "--mount-proc", "sh", "-ec"));
        command.add(
                """
                PATH=$PATH:/usr/sbin
                ip link set lo up
                mount -t tmpfs shm /dev/shm
                cd "$1"
                PS1=$2 exec bash --norc --noediting -i
                """);
        command.addAll(List.of("sh", Cli.home().toString(), ManualShell.PROMPT));
        return new ManualShell(Pty.start(
                command,
                Map.of("STARDUST_DATA", directory + "/stardust", "HISTFILE", "/dev/null", "no_proxy", "127.0.0.1")));
    }

    /** Returns the commands in a section's unlabelled code blocks. */
    private static List<String> commands(String readme, String heading) {
        String section = readme.split("\n## " + heading + "\n", 2)[1].split("\n## ", 2)[0];
        List<String> commands = ManualShell.codeLines(section, "");
        assertFalse(commands.isEmpty(), "no commands under " + heading);
        return commands;
    }

    /** Runs one command, does what the README's comment on it asks for, and requires exit code 0. */
    private void type(ManualShell shell, String command) throws IOException, InterruptedException {
        shell.type(command.replaceAll("/var/lib/|/tmp/", Matcher.quoteReplacement(directory + "/")));
        if (command.contains(" run -it ")) {
            shell.terminal().expect("# ", TIMEOUT);
            shell.type("echo $((6 * 7))th; exit");
            shell.terminal().expect("42th", TIMEOUT);
        }
        outputs.put(command, shell.awaitSuccess(command));
    }

    private String outputOf(String commandStart) {
        return outputs.entrySet().stream()
                .filter(entry -> entry.getKey().startsWith(commandStart))
                .map(Map.Entry::getValue)
                .findFirst()
                .orElseThrow(() -> new AssertionError("the README has no command '" + commandStart + "'"));
    }

    private static List<String> runningOn(String ps, String host) {
        Matcher rows = Pattern.compile("(?m)^(\\S+) +running.*? " + host + " ").matcher(ps);
        return rows.results().map(row -> row.group(1)).toList();
    }
}
