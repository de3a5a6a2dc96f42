package dev.stardust.chaos.simulation;

import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.simulation.mirror.MirrorFlaw;
import dev.stardust.chaos.simulation.mirror.MirrorSimulation;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.stream.LongStream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust simulate}, which runs deterministic cluster simulations with random faults. */
@Command(
        name = "simulate",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust simulate --first 42 --seeds 1",
        description =
                "Simulate leases, fencing, failover, replication and the loss of a zone under random faults, and check safety"
                        + " invariants. Then verify that the simulation detects deliberately injected bugs.")
public final class SimulateCommand implements Callable<Integer> {
    @Option(
            names = "--seeds",
            paramLabel = "N",
            description = "Run N simulations, with consecutive seeds (default: 1000).")
    private int seeds = 1_000;

    @Option(names = "--first", paramLabel = "SEED", description = "Start with this seed (default: 1).")
    private long first = 1;

    enum Part {
        CLUSTER,
        BUCKETS,
        ZONES,
        MIRRORS
    }

    @Option(
            names = "--parts",
            paramLabel = "PART",
            split = ",",
            description = "Run only these parts, separated by commas: cluster, buckets, zones, mirrors (default: all).")
    private List<Part> parts = List.of(Part.values());

    /** The first run, among seeds 1 to 1000, that detects the bug. */
    public static Optional<SimulationRun> finds(Bug bug) {
        return LongStream.rangeClosed(1, 1_000)
                .mapToObj(seed -> SimulationRun.of(seed, bug))
                .filter(history -> !history.breach().isEmpty())
                .findFirst();
    }

    @Override
    public Integer call() {
        if (seeds < 1) {
            throw new ToolException(ToolException.USAGE, "--seeds must be at least 1, not " + seeds);
        }
        boolean passed = true;
        for (Part part : parts) {
            passed &= switch (part) {
                case CLUSTER -> simulateCluster();
                case BUCKETS -> simulateBuckets();
                case ZONES -> simulateZones();
                case MIRRORS -> simulateMirrors();
            };
        }
        return passed ? 0 : ToolException.INTERNAL;
    }

    /** Returns whether no history violated an invariant of failover or of the ring, and all injected bugs were detected. */
    private boolean simulateCluster() {
        long beganNs = System.nanoTime();
        List<SimulationRun> all = LongStream.range(first, first + seeds)
                .parallel()
                .mapToObj(seed -> SimulationRun.of(seed, Bug.NONE))
                .toList();
        List<SimulationRun> broken =
                all.stream().filter(history -> !history.breach().isEmpty()).toList();
        broken.forEach(history -> System.out.println("seed " + history.seed() + ": " + history.breach()));
        System.out.printf(
                Locale.ROOT,
                "%,d simulations, %,d steps, %,d failovers, %,d hosts removed, %,d chunks copied in %d s:"
                        + " %d violated an invariant%n",
                seeds,
                all.stream().mapToLong(SimulationRun::steps).sum(),
                all.stream().mapToLong(SimulationRun::failovers).sum(),
                all.stream().mapToLong(SimulationRun::departures).sum(),
                all.stream().mapToLong(SimulationRun::copies).sum(),
                TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - beganNs),
                broken.size());
        boolean found = true;
        for (Bug bug : EnumSet.complementOf(EnumSet.of(Bug.NONE))) {
            Optional<SimulationRun> shown = finds(bug);
            found &= shown.isPresent();
            System.out.println("injected bug " + bug + ": "
                    + shown.map(history -> "detected with seed " + history.seed() + ", " + history.breach())
                            .orElse("NOT FOUND"));
        }
        return broken.isEmpty() && found;
    }

    /** Returns whether every history survived the loss of a zone, and all injected flaws were detected. */
    private boolean simulateZones() {
        List<ZoneSimulation.Result> runs = LongStream.range(first, first + seeds)
                .parallel()
                .mapToObj(seed -> ZoneSimulation.run(seed, ZoneSimulation.Flaw.NONE))
                .toList();
        List<ZoneSimulation.Result> broken =
                runs.stream().filter(run -> !run.breach().isEmpty()).toList();
        broken.forEach(run -> System.out.println("zone seed " + run.seed() + ": " + run.breach()));
        System.out.printf(
                Locale.ROOT,
                "%,d zone simulations, %,d deploys refused, %,d hosts removed, %,d surplus copies removed,"
                        + " %,d VMs in lost zones: %d violated an invariant%n"
                        + "before the loss, %,d had a chunk in only one zone for a while, and %,d needed another host%n",
                seeds,
                runs.stream().mapToLong(ZoneSimulation.Result::refusals).sum(),
                runs.stream().mapToLong(ZoneSimulation.Result::departures).sum(),
                runs.stream().mapToLong(ZoneSimulation.Result::trimmed).sum(),
                runs.stream().mapToLong(ZoneSimulation.Result::restarted).sum(),
                broken.size(),
                runs.stream().filter(ZoneSimulation.Result::exposed).count(),
                runs.stream().filter(ZoneSimulation.Result::extended).count());
        boolean found = true;
        for (ZoneSimulation.Flaw flaw : EnumSet.complementOf(EnumSet.of(ZoneSimulation.Flaw.NONE))) {
            Optional<ZoneSimulation.Result> shown = ZoneSimulation.detect(flaw);
            found &= shown.isPresent();
            System.out.println("injected bug " + flaw + ": "
                    + shown.map(run -> "detected with seed " + run.seed() + ", " + run.breach())
                            .orElse("NOT FOUND"));
        }
        return broken.isEmpty() && found;
    }

    /** Returns whether no history lost an acknowledged write, and all injected flaws were detected. */
    private boolean simulateMirrors() {
        List<MirrorSimulation.Result> runs = LongStream.range(first, first + seeds)
                .parallel()
                .mapToObj(seed -> MirrorSimulation.run(seed, MirrorFlaw.NONE))
                .toList();
        List<MirrorSimulation.Result> broken =
                runs.stream().filter(run -> !run.breach().isEmpty()).toList();
        broken.forEach(run -> System.out.println("mirror seed " + run.seed() + ": " + run.breach()));
        System.out.printf(
                Locale.ROOT,
                "%,d mirror simulations, %,d faults, %,d starts of a guest, %,d acknowledged flushes: %d violated an invariant%n",
                seeds,
                runs.stream().mapToLong(MirrorSimulation.Result::faults).sum(),
                runs.stream().mapToLong(MirrorSimulation.Result::promotions).sum(),
                runs.stream().mapToLong(MirrorSimulation.Result::flushes).sum(),
                broken.size());
        boolean found = true;
        for (MirrorFlaw flaw : EnumSet.complementOf(EnumSet.of(MirrorFlaw.NONE))) {
            Optional<MirrorSimulation.Result> shown = MirrorSimulation.detect(flaw);
            found &= shown.isPresent();
            System.out.println("injected bug " + flaw + ": "
                    + shown.map(run -> "detected with seed " + run.seed() + ", " + run.breach())
                            .orElse("NOT FOUND"));
        }
        return broken.isEmpty() && found;
    }

    /** Returns whether no run lost data, and all injected bugs were detected. */
    private boolean simulateBuckets() {
        List<BucketSimulation.Result> runs = LongStream.range(first, first + seeds)
                .parallel()
                .mapToObj(seed -> BucketSimulation.run(seed, BucketSimulation.Flaw.NONE))
                .toList();
        List<BucketSimulation.Result> broken =
                runs.stream().filter(run -> !run.breach().isEmpty()).toList();
        broken.forEach(run -> System.out.println("bucket seed " + run.seed() + ": " + run.breach()));
        System.out.printf(
                Locale.ROOT,
                "%,d bucket simulations, %,d evictions, %,d backups, %,d collections that deleted packs: %d lost data%n",
                seeds,
                runs.stream().mapToLong(BucketSimulation.Result::evictions).sum(),
                runs.stream().mapToLong(BucketSimulation.Result::backups).sum(),
                runs.stream().mapToLong(BucketSimulation.Result::condemnations).sum(),
                broken.size());
        boolean found = true;
        for (BucketSimulation.Flaw flaw : EnumSet.complementOf(EnumSet.of(BucketSimulation.Flaw.NONE))) {
            Optional<BucketSimulation.Result> shown = BucketSimulation.detect(flaw);
            found &= shown.isPresent();
            System.out.println("injected bug " + flaw + ": "
                    + shown.map(run -> "detected with seed " + run.seed()).orElse("NOT FOUND"));
        }
        return broken.isEmpty() && found;
    }
}
