package dev.stardust.chaos.bench.cluster;

import static dev.stardust.chaos.ToolException.require;
import static dev.stardust.chaos.bench.cluster.RaftPeers.OBSERVER;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.Timings;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.kv.WatchEvent;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.ProcessTable;
import dev.stardust.ops.setup.local.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/** Measures the CPU time that a Raft leader needs for the leases of 10 and of 100 peers. */
public final class PeersPart {
    private static final int FEW = 10;
    private static final int MANY = 100;

    /** These options only keep the peers that are not measured from taking the machine's CPUs. */
    private static final List<String> OTHER_PEERS_OPTIONS = List.of("-Xms512m", "-Xmx1g", "-XX:TieredStopAtLevel=1");

    private static final int START_TIMEOUT_MS = 180_000;

    /** @param cores the leader's CPU time divided by the elapsed time */
    private record Result(double cores, double entriesPerS, int expired) {}

    private PeersPart() {}

    /** Measures each cluster for {@code seconds}, after a warm-up of the same length. */
    public static void measure(int seconds, Report report) throws IOException, InterruptedException {
        report.add("Real Raft peers renew their default leases over loopback, without TLS: three voters, and the rest"
                + " listeners. The leader is alone in a JVM with a node's options, and the other peers share two"
                + " JVMs. There are no guests and no other parts of a node. Each cluster is measured for " + seconds
                + " s, after a warm-up of the same length.");
        Files.createDirectories(log().getParent());
        Files.deleteIfExists(log());
        Result few = run(FEW, seconds);
        System.out.printf(Locale.ROOT, "%n%d peers: %.3f cores. Starting %d peers.%n", FEW, few.cores(), MANY);
        Result many = run(MANY, seconds);
        report.add(new ReportTable("peers", "leader's CPU, cores", "log entries per second", "expired leases")
                .row(cells(FEW, few))
                .row(cells(MANY, many)));
        report.add("With " + MANY + " peers, the leader uses " + Timings.ratio(many.cores(), few.cores())
                + " times as much CPU time as with " + FEW + ".");
        require(few.expired() + many.expired() == 0, "leases of running peers expired: repeat on an idle machine");
    }

    private static Path log() {
        return Report.home().resolve("target/reports/bench-cluster-peers.log");
    }

    private static String[] cells(int peers, Result result) {
        return new String[] {
            Integer.toString(peers),
            String.format(Locale.ROOT, "%.3f", result.cores()),
            String.format(Locale.ROOT, "%.1f", result.entriesPerS()),
            Integer.toString(result.expired())
        };
    }

    private static Result run(int count, int seconds) throws IOException, InterruptedException {
        try (Teardown teardown = new Teardown()) {
            Path directory = Files.createTempDirectory("stardust-peers-");
            teardown.add(() -> LocalCluster.deleteTree(directory));
            RaftPeers peers = new RaftPeers(
                    directory, UUID.randomUUID(), FreePorts.findBase(count / FreePorts.PORTS_PER_NODE + 1));
            Process leader = launch(peers.process(0, OBSERVER), peers.startedMark(0), teardown);
            ProcessBuilder others = peers.process(OBSERVER + 1, count);
            others.command().addAll(others.command().lastIndexOf("-cp"), OTHER_PEERS_OPTIONS);
            launch(others, peers.startedMark(count - 1), teardown);
            RaftKvStore observer = teardown.add(peers.start(OBSERVER));
            Files.createFile(peers.startedMark(OBSERVER));
            observer.awaitAdded(START_TIMEOUT_MS);
            AtomicInteger expired = new AtomicInteger();
            teardown.add(observer.watch("", event -> {
                if (event instanceof WatchEvent.LeaseEnded) {
                    expired.incrementAndGet();
                }
            }));
            teardown.add(RaftPeers.keepLease(observer, OBSERVER));
            for (int n = OBSERVER + 1; n < count; n++) {
                add(observer, peers, n);
            }
            LocalCluster.await(
                    "all peers have a lease",
                    START_TIMEOUT_MS,
                    () -> observer.now().leaseViews().size() == count);
            TimeUnit.SECONDS.sleep(seconds);

            KvState before = observer.now();
            long cpuMs = ProcessTable.cpuMs((int) leader.pid());
            long beganNs = System.nanoTime();
            TimeUnit.SECONDS.sleep(seconds);
            double elapsedS = (System.nanoTime() - beganNs) / 1e9;
            cpuMs = ProcessTable.cpuMs((int) leader.pid()) - cpuMs;
            KvState after = observer.now();
            require(
                    after.term() == before.term() && observer.leader().equals(Optional.of(RaftPeers.id(0))),
                    "the measured peer did not stay the leader: repeat on an idle machine");
            return new Result(cpuMs / 1e3 / elapsedS, (after.index() - before.index()) / elapsedS, expired.get());
        }
    }

    private static void add(RaftKvStore observer, RaftPeers peers, int n) {
        try {
            observer.addPeer(RaftPeers.id(n), peers.address(n))
                    .toCompletableFuture()
                    .join();
        } catch (CompletionException e) {
            throw new ToolException(
                    ToolException.TIMEOUT,
                    e.getCause().getMessage() + ". Repeat on an idle machine, or see " + log(),
                    e);
        }
    }

    /** Starts a JVM, and waits until its peers listen. */
    private static Process launch(ProcessBuilder builder, Path startedMark, Teardown teardown) throws IOException {
        Process process = builder.redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(log().toFile()))
                .start();
        teardown.add(() -> External.kill(process));
        LocalCluster.await("the peers listen", START_TIMEOUT_MS, () -> Files.exists(startedMark) || !process.isAlive());
        require(process.isAlive(), "a JVM with Raft peers has exited: see " + log());
        return process;
    }
}
