package dev.stardust.chaos.soak;

import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.fault.KillPhase;
import dev.stardust.chaos.fault.KillPlan;
import dev.stardust.chaos.fault.KillResult;
import dev.stardust.chaos.fault.KillScope;
import dev.stardust.chaos.fault.MigrationKill;
import dev.stardust.chaos.fault.MoveKill;
import dev.stardust.chaos.fault.MoveKind;
import dev.stardust.chaos.fault.PostCopyKill;
import dev.stardust.chaos.fault.TestCluster;
import dev.stardust.chaos.fault.Victim;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;
import picocli.CommandLine.TypeConversionException;

/** Implements {@code stardust soak kills}, which kills nodes during migrations and other moves, and checks recovery. */
@Command(
        name = "kills",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust soak kills --times 2",
        description = "Kill the source, the target or the leader during migrations and other moves, and check that the"
                + " cluster recovers. Kills both the node process alone and the node with its workers.")
final class KillsCommand implements Callable<Integer>, Need.Declared {
    private static final int NODES = 3;

    @Option(
            names = "--times",
            paramLabel = "N",
            defaultValue = "10",
            description =
                    "Run N rounds (default: 10). A round has each kind of kill during a live and a post-copy migration, and one kill during each other kind of move.")
    private int times;

    @Option(
            names = "--moves",
            paramLabel = "KIND",
            split = ",",
            converter = KindConverter.class,
            description =
                    "Interrupt only these kinds of move: live, postcopy, stopped, restart, volume, readers, writer (default: all).")
    private List<MoveKind> kinds = List.of(MoveKind.values());

    @Option(
            names = "--seed",
            paramLabel = "SEED",
            description = "Reuse the seed of an earlier run to repeat the timing of its kills (default: random).")
    private Long seed;

    @Spec
    private CommandSpec spec;

    static final class KindConverter implements ITypeConverter<MoveKind> {
        @Override
        public MoveKind convert(String label) {
            return Stream.of(MoveKind.values())
                    .filter(kind -> kind.label().equals(label))
                    .findFirst()
                    .orElseThrow(
                            () -> new TypeConversionException("'" + label + "' is not a kind of move: see --help"));
        }
    }

    private final List<KillResult> migrations = new ArrayList<>();
    private final List<KillResult> postCopies = new ArrayList<>();
    private final Map<MoveKind, List<KillResult>> otherMoves = new EnumMap<>(MoveKind.class);

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.LINUX);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (times < 1) {
            throw new ParameterException(spec.commandLine(), "--times must be at least 1, not " + times);
        }
        long used = seed != null ? seed : System.nanoTime() & 0xffff_ffffL;
        String machine = MachineDescription.text();
        Path directory = Files.createTempDirectory("stardust-kills-");
        System.out.println("The nodes' logs are in " + directory + ". They are deleted if the run succeeds.");
        try (Teardown teardown = new Teardown()) {
            TestCluster cluster = teardown.add(TestCluster.start(directory, NODES, used));
            MigrationKill kills = new MigrationKill(cluster);
            long copyMs = kinds.contains(MoveKind.LIVE) ? kills.baselineCopyMs("calm") : 0;
            MoveKill moves =
                    EnumSet.of(MoveKind.LIVE, MoveKind.POSTCOPY).containsAll(kinds) ? null : new MoveKill(cluster);
            Random random = new Random(used);
            for (int turn = 1; turn <= times; turn++) {
                for (MoveKind kind : kinds) {
                    if (kind == MoveKind.LIVE) {
                        killEverybody(kills, copyMs, random);
                    } else if (kind == MoveKind.POSTCOPY) {
                        killEverybody(new PostCopyKill(cluster), random);
                    } else {
                        killOne(moves, kind, used + turn + kinds.indexOf(kind), random);
                    }
                }
                // Write the report after each round, so that an interrupted run leaves one.
                report(used, machine, copyMs, turn).write(Report.home());
            }
        }
        if (results().anyMatch(r -> !r.wrong().isEmpty())) {
            return ToolException.INTERNAL;
        }
        LocalCluster.deleteTree(directory);
        return 0;
    }

    private Stream<KillResult> results() {
        return Stream.concat(Stream.of(migrations, postCopies), otherMoves.values().stream())
                .flatMap(List::stream);
    }

    private void killEverybody(MigrationKill kills, long copyMs, Random random)
            throws IOException, InterruptedException {
        for (Victim victim : Victim.values()) {
            for (KillScope extent : KillScope.values()) {
                KillPlan plan = KillPlan.random("k" + (migrations.size() + 1), victim, extent, copyMs, random);
                migrations.add(printed(kills.run(plan)));
            }
        }
    }

    private void killEverybody(PostCopyKill kills, Random random) throws IOException, InterruptedException {
        for (Victim victim : Victim.values()) {
            for (KillScope extent : KillScope.values()) {
                long delayMs = random.nextInt(PostCopyKill.MAX_DELAY_MS);
                postCopies.add(printed(kills.run(
                        new KillPlan("p" + (postCopies.size() + 1), victim, extent, KillPhase.PAUSE, delayMs))));
            }
        }
    }

    /** Six consecutive numbers select each pair of victim and scope once. */
    private void killOne(MoveKill moves, MoveKind kind, long number, Random random)
            throws IOException, InterruptedException {
        List<KillResult> results = otherMoves.computeIfAbsent(kind, first -> new ArrayList<>());
        results.add(printed(moves.run(
                kind,
                kind.label() + (results.size() + 1),
                cycle(Victim.values(), number),
                cycle(KillScope.values(), number),
                random.nextDouble())));
    }

    private static <T> T cycle(T[] all, long number) {
        return all[Math.floorMod(number, all.length)];
    }

    private static KillResult printed(KillResult result) {
        System.out.println(result.plan() + " -> " + result.outcome() + ", settled after " + result.settledMs() + " ms"
                + (result.wrong().isEmpty() ? "" : ", WRONG: " + result.wrong()));
        return result;
    }

    private Report report(long used, String machine, long copyMs, int turns) {
        String moves = kinds.stream().map(MoveKind::label).collect(Collectors.joining(","));
        Report report = new Report(
                "soak-kills",
                "Kills during migrations and other moves",
                "./stardust soak kills --times " + turns + " --moves " + moves + " --seed " + used,
                System.out);
        report.add(machine);
        if (!migrations.isEmpty()) {
            addMigrations(report, copyMs, migrations);
        }
        if (!postCopies.isEmpty()) {
            report.add("While a guest that has moved by post-copy fetched its memory, a node or a host was killed "
                    + postCopies.size() + " times. The VM continued " + count(postCopies, "running.*")
                    + " times. It must fail if, and only if, the workers of the source or the target were killed.");
        }
        if (!otherMoves.isEmpty()) {
            addOtherMoves(report);
        }
        List<String> wrong = results()
                .filter(r -> !r.wrong().isEmpty())
                .map(r -> "- " + r.plan() + ": " + r.outcome() + ": " + String.join("; ", r.wrong()))
                .toList();
        report.add(wrong.isEmpty() ? "All checks passed." : "Wrong:\n\n" + String.join("\n", wrong));
        return report;
    }

    private void addOtherMoves(Report report) {
        report.add(
                "A volume moves alone, with a stopped or restarted VM, or with the VMs that share it. At a random point,"
                        + " the source, the target or the leader is killed and restarted. All nodes must then agree on the hosts,"
                        + " and a VM may stop running only if its whole host was killed, or the node that was starting it. A repeated request must complete the"
                        + " move, all checksums must match, and the source must have deleted its copies.");
        ReportTable table = new ReportTable("move", "times", "moved", "partly moved", "stayed", "wrong");
        otherMoves.forEach((kind, of) -> table.row(
                kind.label(),
                Integer.toString(of.size()),
                count(of, "moved"),
                count(of, "partly moved"),
                count(of, "stayed"),
                Long.toString(of.stream().filter(r -> !r.wrong().isEmpty()).count())));
        report.add(table);
    }

    private static void addMigrations(Report report, long copyMs, List<KillResult> results) {
        report.add("Three nodes run on this machine. A VM with 256 MiB fills 128 MiB, rewrites another 32 MiB"
                + " at 60 MiB/s and writes to its disk while it migrates. Without a kill, copying takes " + copyMs
                + " ms. At a random point, the source, the target or the leader is killed with SIGKILL and"
                + " restarted immediately. Two in five kills fall within 60 ms of the pause, around the"
                + " commit. Within 30 s, all nodes must agree on the VM's host, no other host may have a vCPU"
                + " thread or file of the VM, and the VM must not be paused. No sample (one every 5 ms) may"
                + " find two guests inside KVM_RUN. No heartbeat may be missing or repeated, and the guest"
                + " must report no error. A VM may be lost only if no complete copy survived.");
        ReportTable table = new ReportTable(
                "killed",
                "times",
                "moved",
                "stayed",
                "taken back",
                "lost unavoidably",
                "settled after, worst",
                "wrong");
        for (Victim victim : Victim.values()) {
            for (KillScope extent : KillScope.values()) {
                List<KillResult> of = results.stream()
                        .filter(r -> r.plan().victim() == victim && r.plan().extent() == extent)
                        .toList();
                table.row(
                        victim.name().toLowerCase(java.util.Locale.ROOT) + ", "
                                + extent.name().toLowerCase(java.util.Locale.ROOT),
                        Integer.toString(of.size()),
                        count(of, "running.* at epoch 2.*"),
                        count(of, "running.* at epoch 1.*"),
                        count(of, "running.* at epoch 3.*"),
                        count(of, "failed.*"),
                        of.stream().mapToLong(KillResult::settledMs).max().orElse(0) + " ms",
                        Long.toString(
                                of.stream().filter(r -> !r.wrong().isEmpty()).count()));
            }
        }
        report.add(table);
    }

    private static String count(List<KillResult> results, String outcome) {
        return Long.toString(
                results.stream().filter(r -> r.outcome().matches(outcome)).count());
    }
}
