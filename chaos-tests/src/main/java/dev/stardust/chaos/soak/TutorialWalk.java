package dev.stardust.chaos.soak;

import static dev.stardust.chaos.linux.ManualShell.TIMEOUT;

import dev.stardust.chaos.linux.ManualShell;
import dev.stardust.chaos.linux.Pty;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Types the commands of {@code docs/tutorial.md} into the shells of three hosts, and requires the output that the page
 * shows. The only change to the commands is the real join token. {@code tutorial.sh} prepares the hosts.
 */
final class TutorialWalk {
    private static final List<String> HOSTS = List.of("node-1", "node-2", "node-3");
    private static final Pattern JOIN_TOKEN = Pattern.compile("--token (\\S+)");
    private static final Pattern DASHBOARD_LINK = Pattern.compile("(http://\\S+)/ui/#ticket=(\\S+)");
    /** The commands that the page asks the reader to repeat until the cluster has caught up. */
    private static final Pattern REPEATABLE = Pattern.compile("stardust (ps|node ls|volume ls|rebalance)");

    private static final long REPEAT_MS = 2_000;

    private final Path roots;
    private final String nspawn;
    private final Map<String, ManualShell> runningHosts = new HashMap<>();
    private final long start = System.nanoTime();
    private String joinToken = "";

    private TutorialWalk(Path roots, String nspawn) {
        this.roots = roots;
        this.nspawn = nspawn;
    }

    /** The arguments are the checkout, the directory with the hosts' root directories, and {@code nspawn.sh}. */
    public static void main(String[] args) throws IOException, InterruptedException {
        String page = Files.readString(Path.of(args[0], "docs/tutorial.md"));
        TutorialWalk walk = new TutorialWalk(Path.of(args[1]), args[2]);
        for (TutorialStep step : TutorialStep.parse(page)) {
            for (String host : step.prompt().equals(TutorialStep.EACH_HOST) ? HOSTS : List.of(step.prompt())) {
                walk.follow(step, host);
            }
            System.out.println("ok: " + step.prompt() + ": `" + step.command() + "` (after "
                    + Duration.ofNanos(System.nanoTime() - walk.start).toSeconds() + " s)");
        }
        for (String host : HOSTS) {
            walk.run(host, "! pgrep -a 'qemu|wireguard' && ! pgrep -af 'Node[M]ain|Worker[M]ain'");
        }
        System.out.println("ok: no node or VM is left");
    }

    private void follow(TutorialStep step, String host) throws IOException, InterruptedException {
        String command = step.command().replace("TOKEN", joinToken);
        if (command.startsWith("sudo poweroff")) {
            cutPower(host, command);
            return;
        }
        String output = REPEATABLE.matcher(command).matches() ? repeat(step, host) : run(host, command);
        System.out.print(host + "$ " + output);
        List<String> missing = step.missingIn(output);
        if (!missing.isEmpty()) {
            throw new AssertionError("the tutorial shows lines that '" + command + "' did not print: " + missing);
        }

        Matcher token = JOIN_TOKEN.matcher(output);
        if (token.find()) {
            joinToken = token.group(1);
        }
        Matcher link = DASHBOARD_LINK.matcher(output);
        if (link.find()) {
            run(host, "curl -fsS " + link.group(1) + "/ui/ | grep main.js");
            run(
                    host,
                    "curl -fsS -X POST --oauth2-bearer " + link.group(2) + " " + link.group(1)
                            + "/v1/sign-in/sessions");
        }
    }

    /** Returns the first output that has all shown lines, or the last output before the timeout. */
    private String repeat(TutorialStep step, String host) throws IOException, InterruptedException {
        ManualShell shell = shellOf(host);
        long deadline = System.nanoTime() + TIMEOUT.toNanos();
        while (System.nanoTime() < deadline) {
            shell.type(step.command());
            ManualShell.Result result = shell.await();
            if (result.code() == 0 && step.missingIn(result.output()).isEmpty()) {
                return result.output();
            }
            Thread.sleep(REPEAT_MS);
        }
        return run(host, step.command());
    }

    private String run(String host, String command) throws IOException, InterruptedException {
        ManualShell shell = shellOf(host);
        shell.type(command);
        return shell.awaitSuccess(command);
    }

    /** In a container, the command makes the kernel kill all processes at once. The container then exits. */
    private void cutPower(String host, String command) throws IOException, InterruptedException {
        try (ManualShell shell = runningHosts.remove(host)) {
            shell.type(command);
            shell.terminal().await(TIMEOUT);
        }
    }

    /** Boots the host if it is off. */
    private ManualShell shellOf(String host) throws IOException, InterruptedException {
        if (!runningHosts.containsKey(host)) {
            List<String> boot = List.of(
                    nspawn,
                    roots.resolve(host).toString(),
                    "--network-bridge=lan",
                    "--resolv-conf=off",
                    "--setenv=PROMPT=" + ManualShell.PROMPT,
                    "--boot",
                    "--",
                    "--unit=tutorial.service",
                    "--show-status=no");
            ManualShell shell = new ManualShell(Pty.start(boot, Map.of("TERM", "dumb")));
            shell.awaitSuccess("boot " + host);
            runningHosts.put(host, shell);
        }
        return runningHosts.get(host);
    }
}
