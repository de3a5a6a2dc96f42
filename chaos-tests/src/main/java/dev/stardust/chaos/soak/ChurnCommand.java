package dev.stardust.chaos.soak;

import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.disks.DatabaseCluster;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.s3.S3Server;
import dev.stardust.chunk.store.file.ProcessUser;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust soak churn}. */
@Command(
        name = "churn",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust soak churn --minutes 10",
        description = "Deploy, change, back up, move and remove containers on three nodes, and check that the nodes"
                + " release what they used. Needs root.")
final class ChurnCommand implements Callable<Integer>, Need.Declared {
    /** Caches and thread pools fill in the first rounds. */
    private static final int WARM_UP_ROUNDS = 4;

    private static final int ROUNDS_PER_SAMPLE = 3;
    private static final int MIN_SAMPLES = 2;

    @Option(names = "--minutes", paramLabel = "N", description = "Keep going for N minutes (default: 45).")
    private int minutes = 45;

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.CONTAINERS);
    }

    @Override
    public Integer call() throws IOException {
        if (minutes < 1) {
            throw new ToolException(ToolException.USAGE, "--minutes must be at least 1");
        }
        if (!ProcessUser.isRoot()) {
            throw new ToolException(ToolException.REFUSED, "soak churn runs containers: run it with sudo");
        }
        Report report = new Report("soak-churn", "Churn", "./stardust soak churn --minutes " + minutes, System.out)
                .add(MachineDescription.text());
        try (Teardown teardown = new Teardown()) {
            DatabaseCluster cluster = DatabaseCluster.start(teardown);
            ChurnRounds rounds = new ChurnRounds(
                    cluster,
                    teardown.add(new S3Server(cluster.nodes().directory().resolve("s3"))));
            ResourceHistory history = churn(cluster, rounds);
            report.add(rounds.count() + " rounds. Each figure is the sum over the three nodes.")
                    .add(history.table())
                    .write(Report.home());
            ToolException.require(history.leaks().isEmpty(), String.join("; ", history.leaks()));
        }
        return 0;
    }

    private ResourceHistory churn(DatabaseCluster cluster, ChurnRounds rounds) throws IOException {
        rounds.fillHistories();
        long endNs = System.nanoTime() + TimeUnit.MINUTES.toNanos(minutes);
        rounds.run(WARM_UP_ROUNDS);
        rounds.removeAll();
        Map<NodeResource, Long> start = NodeResource.measureAll(cluster);
        List<Map<NodeResource, Long>> samples = new ArrayList<>();
        while (samples.size() < MIN_SAMPLES || System.nanoTime() - endNs < 0) {
            rounds.run(ROUNDS_PER_SAMPLE);
            samples.add(NodeResource.measureAll(cluster));
            System.out.println("round " + rounds.count() + ": " + samples.get(samples.size() - 1));
        }
        rounds.removeAll();
        return new ResourceHistory(start, samples, NodeResource.measureAll(cluster));
    }
}
