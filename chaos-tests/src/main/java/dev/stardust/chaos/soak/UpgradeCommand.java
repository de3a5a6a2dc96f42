package dev.stardust.chaos.soak;

import static dev.stardust.chaos.ToolException.require;

import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.linux.DaxImage;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.ops.demo.GuestLog;
import dev.stardust.ops.demo.GuestThread;
import dev.stardust.ops.demo.LocalCluster;
import dev.stardust.ops.demo.LocalCluster.Member;
import dev.stardust.ops.demo.ProcessTable.Found;
import dev.stardust.vm.actor.TestGuest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust soak upgrade}, which tests a rolling upgrade from older versions. */
@Command(
        name = "upgrade",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust soak upgrade --only " + Version.PREVIOUS,
        description =
                "Test a rolling upgrade from older versions of Stardust, and check that the guests keep" + " running.")
final class UpgradeCommand implements Callable<Integer>, Need.Declared {
    private static final int START_MS = 180_000;
    private static final int BEAT_MS = 30_000;
    private static final String LINUX = "linux";
    private static final String SLEEPER = "sleeper";
    private static final String LAYERED = "layered";

    @Option(
            names = "--from",
            paramLabel = "FOLDER",
            description = "Use this built checkout of version " + Version.FIRST + ", " + Version.PREVIOUS + " or "
                    + Version.LATEST + "; may be repeated. A version without a checkout is built, which takes minutes.")
    private List<Path> from = new ArrayList<>();

    @Option(
            names = "--only",
            paramLabel = "VERSION",
            description =
                    "Upgrade only from this version, given by its name or commit (default: from each earlier version).")
    private String only;

    private final Map<String, Version> versions = new HashMap<>();
    private final ReportTable steps = new ReportTable("from", "step", "ms");
    private LocalCluster cluster;
    private Version today;
    private String release;
    private String kernel;
    private int deployments;

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.LINUX, Need.GIT);
    }

    @Override
    public Integer call() throws IOException {
        List<String> releases = only == null ? Version.RELEASED : List.of(Version.withReleaseNames(only));
        if (!Version.RELEASED.containsAll(releases)) {
            throw new ToolException(
                    ToolException.USAGE, "--only must be one of " + Version.RELEASED + ", not '" + only + "'");
        }
        Map<String, Version> built = builtCheckouts();
        String machine = MachineDescription.text();
        today = Version.today();
        for (String next : releases) {
            release = next;
            testFrom(built.get(release));
        }
        new Report("soak-upgrade", "Upgrade of a running cluster", "./stardust soak upgrade", System.out)
                .add(machine)
                .add("Three nodes of version " + String.join(", then three of ", releases)
                        + ", with VMs, are upgraded one after the other on this machine."
                        + " Their guests keep running in the same threads, and"
                        + " nodes of both versions run, show, move, stop, start and remove each other's VMs.")
                .add(steps)
                .write(Report.home());
        return 0;
    }

    private Map<String, Version> builtCheckouts() throws IOException {
        Map<String, Version> built = new HashMap<>();
        for (Path folder : from) {
            Version version = Version.in(folder);
            built.put(
                    Version.RELEASED.stream()
                            .filter(version::isAt)
                            .findFirst()
                            .orElseThrow(() -> new ToolException(
                                    ToolException.USAGE,
                                    "--from " + folder + " must be a checkout of one of " + Version.RELEASED)),
                    version);
        }
        return built;
    }

    /** @param built null to build the release first */
    private void testFrom(Version built) throws IOException {
        try (Teardown teardown = new Teardown()) {
            Path folder = Files.createTempDirectory("stardust-upgrade-");
            teardown.add(() -> LocalCluster.deleteTree(folder));
            Version older = built == null ? Version.build(release, folder.resolve(release)) : built;
            JavaCompatibility java = new JavaCompatibility(today, folder);
            if (release.equals(Version.FIRST)) {
                step("a program that embeds nodes runs with the current jars", () -> {
                    java.runEmbeddingProgram(older);
                    return null;
                });
            } else {
                step("japicmp finds no incompatible change", () -> {
                    java.compareJars(
                            older, release.equals(Version.LATEST) ? JavaCompatibility.SUPPORTED_API : List.of());
                    return null;
                });
            }
            kernel = TestGuest.extract(folder).toString();
            cluster = teardown.add(new LocalCluster(Files.createDirectory(folder.resolve("nodes"))));
            upgrade(older);
        }
    }

    private void upgrade(Version older) throws IOException {
        int ports = LocalCluster.freePortBase(3);
        Member first = start("node-1", ports, older);
        Member second = start("node-2", ports + 10, older);
        run(first, "cluster", "init");
        join(second, first);
        run(first, "image", "build", "busybox");
        run(
                first,
                "run",
                "-d",
                "--name",
                LINUX,
                "--memory",
                "96MiB",
                "--host",
                "node-1",
                "busybox",
                "sleep",
                "1000000");
        if (release.equals(Version.LATEST)) {
            leaveIdleVms(first);
        }
        runGuest(first, "one", first);
        runGuest(first, "two", second);

        Member secondNow = step("upgrade node-2 while an old node is the leader", () -> replace(second, "two"));
        step("an upgraded node works with the old leader", () -> workTogether(secondNow, first));
        step("fields that the old leader would ignore are refused", () -> refusesNewFields(secondNow));
        Member third = start("node-3", ports + 20, older);
        step("an old node joins through an upgraded node", () -> join(third, secondNow));
        long uptimeS = uptimeS(first);
        Member firstNow = step("upgrade node-1", () -> replace(first, "one"));
        require(uptimeS(firstNow) > uptimeS, "the Linux guest did not keep running during the upgrade");
        step("upgraded nodes work with the last old node", () -> workTogether(firstNow, third));
        runGuest(third, "three", third);
        Member thirdNow = step("upgrade node-3", () -> replace(third, "three"));
        run(thirdNow, "stop", "three");
        run(thirdNow, "start", "three");
        step("all nodes are upgraded and work together", () -> workTogether(firstNow, thirdNow));
        step("snapshot a guest that still runs in an old worker", () -> {
            run(firstNow, "snapshot", "create", LINUX);
            require(uptimeS(firstNow) > uptimeS, "the Linux guest did not keep running after the snapshot");
            return firstNow;
        });
        if (release.equals(Version.LATEST)) {
            step("a sleeping VM wakes, and a stopped layered VM starts", () -> resumeIdleVms(firstNow));
        }
    }

    private Member refusesNewFields(Member upgraded) throws IOException {
        for (String field : List.of("freshDisk", "pruneReplicas")) {
            Path file = Files.writeString(
                    cluster.folder().resolve(field + ".yaml"),
                    "name: early\nvms:\n  - {name: early, kernel: %s, memory: 32MiB, count: 2, %s: true}\n"
                            .formatted(kernel, field));
            String output;
            try {
                output = run(upgraded, "deploy", file.toString());
            } catch (ToolException e) {
                output = e.getMessage();
            }
            require(output.contains("runs an older Stardust version"), field + " was not refused: " + output);
        }
        return upgraded;
    }

    /** Leaves a sleeping VM with a file in its memory, and a stopped VM that has changed a file of its layers. */
    private void leaveIdleVms(Member asked) throws IOException {
        run(
                asked,
                "image",
                "import",
                "--name",
                LAYERED,
                DaxImage.write(cluster.folder(), 1).toString());
        for (String vm : List.of(SLEEPER, LAYERED)) {
            run(asked, "run", "-d", "--name", vm, "--memory", "128MiB", "--host", asked.name(), LAYERED);
        }
        run(asked, "exec", SLEEPER, "sh", "-c", "echo resumed >/dev/mark");
        run(asked, "sleep", SLEEPER);
        run(asked, "exec", LAYERED, "sh", "-c", "echo changed >/srv/sum && ln /srv/sum /srv/link && sync");
        run(asked, "stop", LAYERED);
    }

    private Member resumeIdleVms(Member asked) {
        run(asked, "wake", SLEEPER);
        String mark = run(asked, "exec", SLEEPER, "cat", "/dev/mark");
        require(mark.equals("resumed\n"), "the sleeping VM lost its memory: " + mark);
        run(asked, "start", LAYERED);
        String linked = run(asked, "exec", LAYERED, "sh", "-c", "echo again >>/srv/sum && cat /srv/link");
        require(linked.equals("changed\nagain\n"), "the layered VM lost a change or a hard link: " + linked);
        return asked;
    }

    private Member start(String name, int portBase, Version version) throws IOException {
        Member member = cluster.add(name, "127.0.0.1", portBase, version::node);
        versions.put(name, version);
        cluster.start(member);
        cluster.awaitState(member, "standby", START_MS);
        return member;
    }

    private Member join(Member newcomer, Member member) {
        run(newcomer, "cluster", "join", member.address() + ":" + member.portBase());
        return newcomer;
    }

    /** Runs a command with the CLI of the node's own version, and returns its output. */
    private String run(Member asked, String... words) {
        return versions.get(asked.name()).run(asked, cluster.tokenFile(), words);
    }

    private void runGuest(Member asked, String vm, Member on) {
        run(asked, "run", "--name", vm, "--memory", "32MiB", "--kernel", kernel, "--host", on.name());
    }

    private int memoryMib(Member asked, String vm) {
        return cluster.client(asked).get("/vms/" + vm).path("memoryMib").asInt();
    }

    private long uptimeS(Member asked) {
        return (long) Double.parseDouble(
                run(asked, "exec", LINUX, "cat", "/proc/uptime").strip().split(" ")[0]);
    }

    /** Stops a node and starts the current version on its data directory. The given VM must keep running. */
    private Member replace(Member member, String vm) throws IOException {
        List<GuestThread> threads = GuestThread.of(member.data(), vm);
        require(threads.size() == 1, vm + " should have one vCPU thread, but has " + threads.size());
        long beats = beats(member, vm);
        for (Found node : LocalCluster.nodeProcesses(member)) {
            ProcessHandle.of(node.pid()).ifPresent(process -> {
                process.destroy();
                process.onExit().join();
            });
        }
        Member now =
                new Member(member.name(), member.address(), member.portBase(), member.data(), UnaryOperator.identity());
        versions.put(member.name(), today);
        cluster.start(now);
        cluster.awaitState(now, "member", START_MS);
        LocalCluster.await("the upgraded node lists " + vm + " as running", START_MS, () -> run(now, "ps")
                .matches("(?s).*\\b" + vm + " +running.*"));
        require(
                GuestThread.of(member.data(), vm).equals(threads),
                vm + " was restarted by the upgrade: its vCPU thread changed");
        LocalCluster.await(vm + " prints more heartbeats", BEAT_MS, () -> beats(member, vm) > beats + 1);
        require(GuestLog.read(member.serialLog(vm)).complaints().isEmpty(), vm + " reported errors in its serial log");
        return now;
    }

    private static long beats(Member member, String vm) {
        return GuestLog.read(member.serialLog(vm))
                .last()
                .map(GuestLog.Heartbeat::n)
                .orElse(0L);
    }

    /** Runs common user commands through each node, on a VM on the other node. */
    private Member workTogether(Member one, Member other) throws IOException {
        for (Member asked : List.of(one, other)) {
            Member there = asked.equals(one) ? other : one;
            runGuest(asked, "guest", there);
            run(asked, "migrate", "guest", "--to", asked.name());
            run(asked, "migrate", "guest", "--to", there.name());
            run(asked, "logs", "guest");
            run(asked, "stop", "guest");
            run(asked, "start", "guest");
            if (!release.equals(Version.FIRST)) {
                String snapshot = "guest-at-" + deployments;
                run(asked, "snapshot", "create", "guest", "--name", snapshot);
                run(there, "snapshot", "restore", "guest", snapshot);
                run(asked, "explain", "guest");
                run(asked, "events", "guest");
            }
            run(asked, "rm", "--force", "guest");
            uptimeS(asked);
            String deployment = "web" + ++deployments;
            Path file = cluster.folder().resolve(deployment + ".yaml");
            Files.writeString(
                    file,
                    "name: %s\nvms:\n  - {name: %s, kernel: %s, memory: 32MiB, count: 2}\n"
                            .formatted(deployment, deployment, kernel));
            run(asked, "deploy", file.toString());
            if (!release.equals(Version.FIRST)) {
                Files.writeString(file, Files.readString(file).replace("32MiB", "48MiB"));
                run(there, "deploy", file.toString());
                require(memoryMib(asked, deployment + "-2") == 48, deployment + " was not updated");
                run(asked, "deployment", "rollback", deployment);
                require(memoryMib(there, deployment + "-2") == 32, deployment + " was not rolled back");
            }
            run(there, "rm", "--force", deployment + "-1");
            run(there, "rm", "--force", deployment + "-2");
        }
        return one;
    }

    private interface Step {
        Member run() throws IOException;
    }

    private Member step(String what, Step step) throws IOException {
        System.out.println("from " + release + ": " + what);
        long beganNs = System.nanoTime();
        Member result = step.run();
        steps.row(release, what, Long.toString((System.nanoTime() - beganNs) / 1_000_000));
        return result;
    }
}
