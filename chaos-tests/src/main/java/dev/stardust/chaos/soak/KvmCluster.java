package dev.stardust.chaos.soak;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.disks.DatabaseImage;
import dev.stardust.chaos.lab.LabHost;
import dev.stardust.chaos.lab.LabQemu;
import dev.stardust.chaos.linux.DaxImage;
import dev.stardust.chaos.linux.Pty;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.setup.launch.Installation;
import dev.stardust.ops.setup.launch.NodeProcess;
import dev.stardust.ops.setup.local.LocalNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/**
 * Node processes in a lab machine, and the {@code stardust} command outside it. The cluster has the image
 * {@code busybox}, and with {@link Layout#GROWING} also {@code dense}.
 */
final class KvmCluster implements AutoCloseable {
    static final String FIRST = "node-1";
    static final String SECOND = "node-2";

    /** Wall-clock time for one command or condition. It is generous because the lab's own clock runs slower. */
    static final Duration LIMIT = Duration.ofMinutes(10);

    private static final int POLLS = 200;
    private static final int FORM_MS = 300_000;
    private static final String EXITED = "the node exited with";

    private final Path directory;
    private final Path console;
    private final Layout layout;
    private List<Member> nodes;
    private Path token;
    private Path workingDirectory;
    private LabHost lab;
    private boolean hasSecondNode;

    /** The nodes that a step starts with. */
    enum Layout {
        /** One node until {@link #addSecondNode}, because an idle node takes much of the lab's only CPU. */
        GROWING(LIMIT, LabQemu.INSTALLED),
        /** Like {@link #GROWING}, but guests can use AVX, and the first node runs the VMM's self-test. */
        AVX(LIMIT.multipliedBy(2), LabQemu.DEBIAN_13),
        /** Like {@link #AVX}, with a VMM that does not restore the vector registers. */
        FAULTY_VMM(LIMIT.multipliedBy(2), LabQemu.DEBIAN_13),
        /** Two nodes. With three, their requests to each other time out. */
        PAIR_WITH_TLS(LIMIT.multipliedBy(3), LabQemu.INSTALLED),
        /** Like {@link #PAIR_WITH_TLS}, with an image of PostgreSQL, whose interrupts make a guest hang on QEMU 7.2. */
        DATABASE(LIMIT.multipliedBy(2), LabQemu.DEBIAN_13);

        private final Duration limit;
        private final LabQemu qemu;

        Layout(Duration limit, LabQemu qemu) {
            this.qemu = qemu;
            this.limit = limit;
        }

        private boolean isPair() {
            return this == PAIR_WITH_TLS || this == DATABASE;
        }
    }

    /** A condition that is polled. */
    interface Condition {
        boolean holds() throws IOException, InterruptedException;
    }

    /**
     * @param directory an empty directory for temporary files
     * @param console the file that receives the lab's kernel log
     */
    KvmCluster(Path directory, Path console, Layout layout) {
        this.layout = layout;
        this.directory = directory;
        this.console = console;
    }

    /** Creates the cluster and starts its nodes in a new lab. */
    void start() throws IOException, InterruptedException {
        Path data = Files.createDirectory(directory.resolve("data"));
        prepare(data);
        if (layout == Layout.FAULTY_VMM) {
            SelfTestSteps.writeFaultyClass(data.resolve("fault"));
        }
        lab = LabHost.start(
                layout.qemu,
                directory,
                console,
                data,
                nodes.stream().map(Member::portBase).toList());
        workingDirectory = lab.shared();
        if (!layout.isPair()) {
            startNode(nodes.get(0), "member");
        } else {
            for (Member node : nodes) {
                launch(node);
            }
            for (Member node : nodes) {
                awaitState(node, "member");
            }
            awaitAllAlive();
        }
    }

    /** Starts the node {@link #SECOND} and joins it to the cluster, unless that was done before. */
    void addSecondNode() throws IOException, InterruptedException {
        if (!hasSecondNode) {
            startNode(nodes.get(1), "standby");
            cli("cluster join --node " + address(nodes.get(1)) + " " + address(nodes.get(0)));
            hasSecondNode = true;
        }
    }

    /** Stops a node cleanly and starts it again. Its workers keep running. */
    void restartNode(String name) throws IOException, InterruptedException {
        signalNode(name, "TERM");
        startAgain(name);
    }

    /** Kills a node. Its workers keep running. */
    void killNode(String name) throws IOException, InterruptedException {
        signalNode(name, "KILL");
    }

    private void signalNode(String name, String signal) throws IOException, InterruptedException {
        lab.shell("kill -%s $(grep -sl %s /proc/[0-9]*/cmdline | xargs grep -sl /lab/%s | cut -d / -f 3)"
                .formatted(signal, LocalNode.NODE_MAIN, name));
        await(name + " has exited", () -> log(name).contains(EXITED));
    }

    /** Starts a node that has exited, and waits until all hosts are alive. */
    void startAgain(String name) throws IOException, InterruptedException {
        startNode(
                nodes.stream()
                        .filter(node -> node.name().equals(name))
                        .findFirst()
                        .orElseThrow(),
                "member");
        awaitAllAlive();
    }

    private void awaitAllAlive() throws IOException, InterruptedException {
        await(
                "all hosts are alive",
                () -> cli("node ls --format {{.state}}").lines().allMatch("alive"::equals));
    }

    private void startNode(Member node, String state) throws IOException, InterruptedException {
        launch(node);
        awaitState(node, state);
    }

    /** Workers inherit JAVA_TOOL_OPTIONS from their node. */
    private void launch(Member node) throws IOException {
        List<String> arguments = new ArrayList<>(List.of("--data", "/lab/" + node.name(), "--name", node.name()));
        arguments.addAll(List.of("--port-base", Integer.toString(node.portBase()), "--token-file", "/lab/token"));
        // The lab's one CPU copies the last pages more slowly than any real host.
        arguments.addAll(List.of("--downtime-limit-ms", "10000"));
        if (layout != Layout.GROWING) {
            arguments.addAll(List.of("--fast-boot", "off")); // Copying a cached boot to the other node would time out.
        }
        List<String> java = new ArrayList<>(NodeProcess.builder(arguments).command());
        // The self-test takes minutes here, so only the steps that check it run it.
        boolean selfTest = (layout == Layout.AVX || layout == Layout.FAULTY_VMM)
                && node.name().equals(FIRST);
        java.add(1, "-Dstardust.selftest.limit.s=" + (selfTest ? LIMIT.toSeconds() : 0));
        if (layout == Layout.FAULTY_VMM) {
            int classPath = java.indexOf("-cp") + 1;
            java.set(classPath, "/lab/fault:" + java.get(classPath));
        }
        String command = quoted(java);
        lab.shell("{ JAVA_TOOL_OPTIONS='%s' setsid %s; echo %s $?; } >/lab/%s.log 2>&1 &"
                .formatted(LabHost.JAVA_OPTIONS, command, EXITED, node.name()));
    }

    private String log(String node) throws IOException {
        return lab.shell("/lab/busybox cat /lab/" + node + ".log");
    }

    private void awaitState(Member node, String state) throws IOException, InterruptedException {
        await(node.name() + " is " + state, () -> {
            String log = log(node.name());
            ToolException.require(!log.contains(EXITED), node.name() + " did not start: " + log);
            return log.contains("listens on") && stateOf(node).equals(state);
        });
    }

    /**
     * Forms the cluster and builds the image on this machine. No hypervisor takes part in that, and in the lab it would take
     * several minutes.
     */
    private void prepare(Path data) throws IOException, InterruptedException {
        try (Teardown teardown = new Teardown()) {
            LocalCluster local = teardown.add(new LocalCluster(data, List.of("--hypervisor", "qemu")));
            int ports = LocalCluster.freePortBase(2);
            local.add(1, ports);
            if (layout.isPair()) {
                local.add(2, ports);
            }
            local.form(FORM_MS);
            if (!layout.isPair()) {
                local.add(2, ports);
            }
            nodes = local.members();
            token = local.tokenFile();
            workingDirectory = directory;
            cli("image build busybox");
            if (layout == Layout.GROWING) {
                cli(
                        "image import --name " + DensityWalk.NAME,
                        DaxImage.write(directory, 2).toString());
            } else if (layout.isPair()) {
                cli("cluster secure");
                cli("cluster set network-encryption on"); // Nodes on one machine use WireGuard only on request.
                cli("cluster set rebalance off"); // Its migrations would collide with those of a step.
            }
            if (layout == Layout.DATABASE) {
                cli(
                        "image import --name " + DatabaseImage.NAME,
                        DatabaseImage.prepare().archive(directory).toString());
            }
        }
    }

    private String stateOf(Member node) throws IOException {
        try {
            ApiClient client =
                    new ApiClient(address(node), Files.readString(token).strip());
            return client.get("/node").path("state").asText();
        } catch (CliException e) {
            return ""; // The node is too busy starting to respond.
        }
    }

    /** The machine that the nodes run on. */
    LabHost lab() {
        return lab;
    }

    /**
     * Runs a {@code stardust} command that must succeed, and returns its standard output without surrounding blanks.
     * Its working directory is {@link LabHost#shared}.
     *
     * @param line arguments separated by blanks
     * @param more further arguments, which may contain blanks
     */
    String cli(String line, String... more) throws IOException, InterruptedException {
        List<String> command = command(line, more);
        String typed = "stardust " + String.join(" ", command.subList(1, command.size()));
        System.out.println("    " + typed);
        Path out = directory.resolve("cli.out");
        Path err = directory.resolve("cli.err");
        ProcessBuilder builder = new ProcessBuilder(command)
                .directory(workingDirectory.toFile())
                .redirectInput(Path.of("/dev/null").toFile())
                .redirectOutput(out.toFile())
                .redirectError(err.toFile());
        builder.environment().putAll(environment());
        Process process = builder.start();
        try {
            if (!process.waitFor(layout.limit.toSeconds(), TimeUnit.SECONDS)) {
                throw new ToolException(
                        ToolException.TIMEOUT,
                        "'" + typed + "' did not exit within " + layout.limit.toSeconds() + " s");
            }
        } finally {
            External.kill(process);
        }
        String output = Files.readString(out).strip();
        ToolException.require(
                process.exitValue() == 0,
                "'" + typed + "' exited with " + process.exitValue() + ": "
                        + (output + "\n" + Files.readString(err)).strip());
        return output;
    }

    /** Runs {@code stardust run} for a VM that boots an image. */
    String run(String line, String... more) throws IOException, InterruptedException {
        return cli(runLine(line), more);
    }

    /**
     * Like {@link #cli}, but on the nodes' host, in {@code /lab}. The CLI starts much more slowly there, but it can name host
     * folders, and its data avoids the lab's paced network.
     */
    void cliInLab(String line) throws IOException {
        System.out.println("    stardust " + line + " (in the lab)");
        lab.shell("cd /lab && JAVA_HOME=%s STARDUST_NODE=%s STARDUST_TOKEN_FILE=/lab/token %s"
                .formatted(
                        quoted(List.of(System.getProperty("java.home"))),
                        address(nodes.get(0)),
                        quoted(command(line))));
    }

    /** Like {@link #run}, but by {@link #cliInLab}. */
    void runInLab(String line) throws IOException {
        cliInLab(runLine(line));
    }

    /** Starts {@code stardust run} on a terminal. */
    Pty runOnTerminal(String line) throws IOException {
        System.out.println("    stardust " + runLine(line));
        return Pty.start(command(runLine(line)), environment());
    }

    /** Runs a shell script in a guest. */
    String exec(String vm, String script) throws IOException, InterruptedException {
        return cli("exec " + vm + " sh -c", script);
    }

    JsonNode inspect(String vm) throws IOException, InterruptedException {
        return new ObjectMapper().readTree(cli("inspect -o json " + vm));
    }

    /** Fetches a URL from inside the lab, waiting for the server to listen. */
    String fetch(String url) throws IOException {
        return lab.shell("for try in $(seq 30); do /lab/busybox wget -q -O - " + url
                + " 2>/lab/wget.err && exit; sleep 1; done; cat /lab/wget.err; exit 1");
    }

    void await(String what, Condition condition) throws IOException, InterruptedException {
        long end = System.nanoTime() + layout.limit.toNanos();
        while (!condition.holds()) {
            if (System.nanoTime() > end) {
                throw new ToolException(
                        ToolException.TIMEOUT,
                        "timed out after " + layout.limit.toSeconds() + " s waiting until " + what);
            }
            Thread.sleep(layout.limit.toMillis() / POLLS);
        }
    }

    /** Removes all VMs, so that the next step has the lab's CPU and ports to itself. */
    void removeVms() throws IOException, InterruptedException {
        List<String> vms = cli("ps -q").lines().toList();
        if (!vms.isEmpty()) {
            cli("rm --force " + String.join(" ", vms));
        }
    }

    /** The logs of nodes, workers and guests, or the reason why they cannot be read. */
    String logs() {
        try {
            return lab == null
                    ? "the lab did not start"
                    : lab.shell(
                            "tail -n 300 /lab/*.log /lab/*/self-test.json /lab/*/tmp/self-test/console /lab/*/workers/*/log /lab/*/vms/*/*.log 2>/dev/null; true");
        } catch (IOException e) {
            return e.getMessage();
        }
    }

    private static String runLine(String line) {
        return "run --cmdline " + LabHost.GUEST_CMDLINE + " " + line;
    }

    private static List<String> command(String line, String... more) {
        List<String> command = new ArrayList<>();
        command.add(Installation.home().resolve("stardust").toAbsolutePath().toString());
        command.addAll(List.of(line.split(" ")));
        command.addAll(List.of(more));
        return command;
    }

    private static String quoted(List<String> command) {
        return command.stream()
                .map(argument -> "'" + argument.replace("'", "'\\''") + "'")
                .collect(Collectors.joining(" "));
    }

    private Map<String, String> environment() {
        return Map.of(
                "STARDUST_NODE",
                address(nodes.get(0)),
                "STARDUST_TOKEN_FILE",
                token.toString(),
                "JAVA_TOOL_OPTIONS",
                "-Dstardust.read.timeout.ms=" + layout.limit.toMillis());
    }

    private static String address(Member node) {
        return node.address() + ":" + node.portBase();
    }

    @Override
    public void close() {
        if (lab != null) {
            lab.close();
        }
    }
}
