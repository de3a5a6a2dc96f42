package dev.stardust.chaos.soak;

import static dev.stardust.chaos.ToolException.require;

import dev.stardust.chaos.Teardown;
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
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.function.UnaryOperator;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(
        name = "upgrade",
        mixinStandardHelpOptions = true,
        description = "Hosts of an older version are upgraded one after the other, and their guests run on.")
final class UpgradeCommand implements Callable<Integer> {
    private static final int START_MS = 180_000;
    private static final int BEAT_MS = 30_000;
    private static final String LINUX = "linux";

    @Option(
            names = "--from",
            paramLabel = "FOLDER",
            description =
                    "a built checkout of commit " + Version.FIRST + "; without it one is made, which takes minutes")
    private Path from;

    private final Map<String, Version> versions = new HashMap<>();
    private final ReportTable steps = new ReportTable("", "ms");
    private LocalCluster cluster;
    private Version today;
    private String kernel;
    private int deployments;

    @Override
    public Integer call() throws IOException {
        String machine = MachineDescription.text();
        try (Teardown teardown = new Teardown()) {
            Path folder = Files.createTempDirectory("stardust-upgrade-");
            teardown.add(() -> LocalCluster.deleteTree(folder));
            Version older =
                    from == null ? Version.build(Version.FIRST, folder.resolve(Version.FIRST)) : Version.in(from);
            today = Version.today();
            kernel = TestGuest.extract(folder).toString();
            cluster = teardown.add(new LocalCluster(Files.createDirectory(folder.resolve("nodes"))));
            upgrade(older);
        }
        new Report("soak-upgrade", "Upgrade of a running cluster", "./stardust soak upgrade", System.out)
                .add(machine)
                .add("Three nodes of commit " + Version.FIRST
                        + " on this machine, with VMs, become nodes of today one after the"
                        + " other. Each time their guests' threads are the same before and after, their clocks go on, and"
                        + " nodes of both versions run, show, move, stop, start and remove each other's VMs.")
                .add(steps)
                .write(Report.home());
        return 0;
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
        runGuest(first, "one", first);
        runGuest(first, "two", second);

        Member secondNow = step("node-2 is upgraded, an older node leads", () -> replace(second, "two"));
        step("a node of today and the older leader", () -> workTogether(secondNow, first));
        Member third = start("node-3", ports + 20, older);
        step("an older node joins at one of today", () -> join(third, secondNow));
        long uptimeS = uptimeS(first);
        Member firstNow = step("node-1 is upgraded", () -> replace(first, "one"));
        require(uptimeS(firstNow) > uptimeS, "the Linux guest did not run on");
        step("nodes of today and the last older one", () -> workTogether(firstNow, third));
        runGuest(third, "three", third);
        Member thirdNow = step("node-3 is upgraded", () -> replace(third, "three"));
        run(thirdNow, "stop", "three");
        run(thirdNow, "start", "three");
        step("nodes of today alone", () -> workTogether(firstNow, thirdNow));
        step("a snapshot of the guest that an older worker still runs", () -> {
            run(firstNow, "snapshot", "create", LINUX);
            require(uptimeS(firstNow) > uptimeS, "the Linux guest did not run on");
            return firstNow;
        });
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

    /** What a command prints that is of the version of the node it asks. */
    private String run(Member asked, String... words) {
        return versions.get(asked.name()).run(asked, cluster.tokenFile(), words);
    }

    private void runGuest(Member asked, String vm, Member on) {
        run(asked, "run", "--name", vm, "--memory", "32MiB", "--kernel", kernel, "--host", on.name());
    }

    private long uptimeS(Member asked) {
        return (long) Double.parseDouble(
                run(asked, "exec", LINUX, "cat", "/proc/uptime").strip().split(" ")[0]);
    }

    /** Ends a node's process and starts one of today on its data; that guest of it must not notice. */
    private Member replace(Member member, String vm) throws IOException {
        List<GuestThread> threads = GuestThread.of(member.data(), vm);
        require(threads.size() == 1, vm + " has " + threads.size() + " guests");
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
        LocalCluster.await(vm + " is known", START_MS, () -> run(now, "ps").matches("(?s).*\\b" + vm + " +running.*"));
        require(GuestThread.of(member.data(), vm).equals(threads), vm + " has another guest than before");
        LocalCluster.await(vm + " runs on", BEAT_MS, () -> beats(member, vm) > beats + 1);
        require(GuestLog.read(member.serialLog(vm)).complaints().isEmpty(), vm + " complains");
        return now;
    }

    private static long beats(Member member, String vm) {
        return GuestLog.read(member.serialLog(vm))
                .last()
                .map(GuestLog.Heartbeat::n)
                .orElse(0L);
    }

    /** Each does with a VM on the other what users do. */
    private Member workTogether(Member one, Member other) throws IOException {
        for (Member asked : List.of(one, other)) {
            Member there = asked.equals(one) ? other : one;
            runGuest(asked, "guest", there);
            run(asked, "migrate", "guest", "--to", asked.name());
            run(asked, "migrate", "guest", "--to", there.name());
            run(asked, "logs", "guest");
            run(asked, "stop", "guest");
            run(asked, "start", "guest");
            run(asked, "rm", "--force", "guest");
            uptimeS(asked);
            String deployment = "web" + ++deployments;
            Path file = cluster.folder().resolve(deployment + ".yaml");
            Files.writeString(
                    file,
                    "name: %s\nvms:\n  - {name: %s, kernel: %s, memory: 32MiB, count: 2}\n"
                            .formatted(deployment, deployment, kernel));
            run(asked, "deploy", file.toString());
            run(there, "rm", "--force", deployment + "-1");
            run(there, "rm", "--force", deployment + "-2");
        }
        return one;
    }

    private interface Step {
        Member run() throws IOException;
    }

    private Member step(String what, Step step) throws IOException {
        System.out.println(what);
        long beganNs = System.nanoTime();
        Member result = step.run();
        steps.row(what, Long.toString((System.nanoTime() - beganNs) / 1_000_000));
        return result;
    }
}
