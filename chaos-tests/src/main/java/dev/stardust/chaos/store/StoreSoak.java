package dev.stardust.chaos.store;

import dev.stardust.chaos.Need;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.lab.TempDirectory;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust soak store}, which tests the chunk store with kills, power cuts and bit flips. */
@Command(
        name = "store",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust soak store --kills 20 --cuts 2 --flips 100",
        description = "Check that the chunk store keeps its data through SIGKILL and power cuts, and that it"
                + " detects flipped bits.")
public final class StoreSoak implements Callable<Integer>, Need.Declared {
    @Option(
            names = "--kills",
            paramLabel = "N",
            defaultValue = "200",
            description = "Kill the store's process with SIGKILL N times (default: 200).")
    private int kills;

    @Option(
            names = "--cuts",
            paramLabel = "N",
            defaultValue = "50",
            description = "Cut the power of the emulated machine that runs the store N times (default: 50).")
    private int cuts;

    @Option(
            names = "--flips",
            paramLabel = "N",
            defaultValue = "1000",
            description = "Flip N random bits in the store's files, one at a time (default: 1000).")
    private int flips;

    @Option(
            names = "--seed",
            paramLabel = "SEED",
            description = "Seed the timing of the faults and the choice of bits (default: random).")
    private Long seed;

    private final List<String> wrong = new ArrayList<>();

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.LAB);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        long used = seed != null ? seed : System.nanoTime() & 0xffff_ffffL;
        Report report = new Report(
                "soak-store",
                "Crash safety of the chunk store",
                "./stardust soak store --kills " + kills + " --cuts " + cuts + " --flips " + flips + " --seed " + used,
                System.out);
        report.add(MachineDescription.text());
        report.add("A store imports and removes images that share data. It also writes to a volume and clones,"
                + " seals and deduplicates it. Garbage collection and compaction run concurrently throughout"
                + " (segments are 2 MiB). After each kill and power cut, all acknowledged data must be intact"
                + " and removed data must be gone. A garbage collection must reclaim all leaked space, and a"
                + " scrub must find no damage.");
        try (TempDirectory directory =
                TempDirectory.create(Path.of(System.getProperty("java.io.tmpdir")), "soak-store-")) {
            Random random = new Random(used);
            kill(directory.path(), random, report);
            cut(directory.path(), random, report);
            flip(directory.path(), random, report);
        }
        report.add(wrong.isEmpty() ? "All checks passed." : "Wrong:\n\n- " + String.join("\n- ", wrong));
        report.write(Report.home());
        return wrong.isEmpty() ? 0 : ToolException.INTERNAL;
    }

    private void kill(Path directory, Random random, Report report) throws IOException, InterruptedException {
        KillRounds rounds = new KillRounds(Files.createDirectory(directory.resolve("kills")), random);
        for (int round = 1; round <= kills; round++) {
            note("kill " + round, rounds.round());
        }
        report.add(kills + " kills by SIGKILL: " + counts(rounds.ledger()));
    }

    private void cut(Path directory, Random random, Report report) throws IOException {
        try (PowerCuts rounds = new PowerCuts("store", Files.createDirectory(directory.resolve("cuts")), random)) {
            for (int round = 1; round <= cuts; round++) {
                note("power cut " + round, rounds.round());
            }
            report.add(cuts + " power cuts of a lab machine, each of which discards its page cache: "
                    + counts(rounds.ledger()));
        }
    }

    private void flip(Path directory, Random random, Report report) throws IOException {
        BitFlips store = new BitFlips(Files.createDirectory(directory.resolve("flips")), random);
        Map<BitFlips.Outcome, Integer> outcomes = new EnumMap<>(BitFlips.Outcome.class);
        for (int i = 0; i < flips; i++) {
            try {
                outcomes.merge(store.flip(), 1, Integer::sum);
            } catch (IllegalStateException e) {
                note("flip " + i, List.of(e.getMessage()));
            }
        }
        report.add(flips + " bit flips at random places in the store's files: "
                + outcomes.getOrDefault(BitFlips.Outcome.TOLD, 0)
                + " were detected by a scrub, on opening the store or on listing images, and "
                + outcomes.getOrDefault(BitFlips.Outcome.HARMLESS, 0)
                + " hit files that the store rebuilds (segment indexes).");
    }

    private static String counts(Ledger ledger) {
        return ledger.acknowledged() + " imports and removals and " + ledger.writes()
                + " volume writes were acknowledged, and " + ledger.collections() + " garbage collections finished.";
    }

    private void note(String what, List<String> found) {
        if (!found.isEmpty()) {
            System.err.println(what + ": " + found);
        }
        found.forEach(each -> wrong.add(what + ": " + each));
    }
}
