package dev.stardust.chaos.bench.density;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.InProcessCli;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.tools.build.CloudKernel;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;

/** A cluster of one node that is given 10 GiB and overcommits them. */
record DensityNode(LocalCluster cluster, LocalCluster.Member member) {
    static final int TIMEOUT_S = 900;
    static final int TIMEOUT_MS = TIMEOUT_S * 1000;
    private static final int MEMORY_MIB = 10 << 10;

    static DensityNode start(Teardown teardown) throws IOException {
        Path directory = Files.createTempDirectory("stardust-density-");
        teardown.add(() -> LocalCluster.deleteTree(directory));
        LocalCluster cluster =
                teardown.add(new LocalCluster(directory, List.of("--memory-mib", Integer.toString(MEMORY_MIB))));
        DensityNode node = new DensityNode(cluster, cluster.add(1, LocalCluster.freePortBase(1)));
        cluster.form(TIMEOUT_MS);
        node.run("cluster", "set", "overcommit", "on");
        return node;
    }

    /** Lets background work finish, so that it is not part of the next measurement. */
    static void settle(int seconds) {
        LockSupport.parkNanos(TimeUnit.SECONDS.toNanos(seconds));
    }

    String run(String... arguments) {
        return new InProcessCli(cluster, member).run(arguments);
    }

    /** Returns the path of a temporary file. */
    Path file(String name) {
        return cluster.directory().resolve(name);
    }

    /** Imports the kernel and the image {@code debian}, and returns the image's archive. */
    Path importDebian() throws IOException {
        run("kernel", "import", CloudKernel.newest().download().toString());
        Path archive = DensityImages.archive(file("debian.tar"), List.of(DensityImages.debian()));
        run("image", "import", "--name", "debian", archive.toString());
        return archive;
    }

    /** Starts a Debian VM and waits until it has served a page. */
    WebServer serve(String vm) throws IOException {
        WebServer server = WebServer.onFreePort();
        run(("run -d --name " + vm + " --memory " + WebServer.MEMORY_MIB + "MiB -p " + server.publishedPort()
                        + " debian " + WebServer.COMMAND)
                .split(" "));
        server.awaitPage();
        return server;
    }

    /** Shuts the node down in an orderly way. */
    void stop() {
        LocalCluster.nodeProcesses(member)
                .forEach(found -> ProcessHandle.of(found.pid()).ifPresent(ProcessHandle::destroy));
        LocalCluster.await("the node exits", TIMEOUT_MS, () -> LocalCluster.nodeProcesses(member)
                .isEmpty());
    }

    /** Returns the node, its workers and their children. */
    List<ProcessHandle> processes() {
        return Stream.concat(LocalCluster.nodeProcesses(member).stream(), LocalCluster.workerProcesses(member).stream())
                .flatMap(found -> ProcessHandle.of(found.pid()).stream())
                .flatMap(process -> Stream.concat(Stream.of(process), process.descendants()))
                .distinct()
                .toList();
    }

    /** Fails unless that many VMs are running, because a paused or sleeping VM would improve the figures. */
    void requireRunning(int expected) {
        long running = run("ps", "--format", "{{.state}}")
                .lines()
                .filter("running"::equalsIgnoreCase)
                .count();
        if (running != expected) {
            throw new ToolException(ToolException.INTERNAL, "only " + running + " of " + expected + " VMs are running");
        }
    }
}
