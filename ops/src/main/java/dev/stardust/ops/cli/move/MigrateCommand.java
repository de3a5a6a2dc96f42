package dev.stardust.ops.cli.move;

import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.context.Terminal;
import dev.stardust.ops.cli.context.Units;
import dev.stardust.ops.cli.support.Interruption;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.OutputOptions;
import dev.stardust.ops.resource.Moves;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Vms.Migration;
import dev.stardust.ops.resource.Vms.Round;
import java.io.PrintWriter;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.function.Consumer;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "migrate",
        mixinStandardHelpOptions = true,
        description = {
            "Move a VM to another host.",
            "A running VM migrates live. A stopped, paused or sleeping VM keeps its state, and a container is restarted. VMs that share a volume move together.",
            "The migration continues if you interrupt this command. Use --cancel to stop it."
        },
        footer = {"stardust migrate web --to node-2", "stardust migrate web", "stardust migrate web --cancel"})
public final class MigrateCommand implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Mixin
    private OutputOptions output;

    @Parameters(paramLabel = "VM", description = "Name of the VM.")
    private String vm;

    @Option(
            names = "--to",
            paramLabel = "HOST",
            description = "Move the VM to this host (default: the scheduler chooses).")
    private String to;

    @Option(
            names = "--restart",
            description =
                    "Shut the VM down, copy its disks and start it on the target. This moves VMs that cannot migrate live.")
    private boolean restart;

    @Option(
            names = "--post-copy",
            description =
                    "Resume the guest on the target before all its memory has arrived. This moves a guest that writes faster than the link, but losing either host meanwhile loses its memory.")
    private boolean postCopy;

    @Option(names = "--verbose", description = "Print each copy round on a terminal too, instead of a progress bar.")
    private boolean verbose;

    @Option(
            names = "--max-downtime",
            paramLabel = "MS",
            description = "Limit how long the guest may be paused, in milliseconds, such as 50ms (default: the"
                    + " --downtime-limit-ms of the source node).")
    private String downtime;

    @Option(
            names = "--timeout",
            paramLabel = "TIME",
            description = "Cancel the migration if it takes longer than this, such as 90s or 1h (default: none).")
    private String timeout;

    @Option(
            names = "--bandwidth",
            paramLabel = "RATE",
            description =
                    "Limit the transfer rate while the guest runs, in MiB/s, such as 100MiB/s (default: no limit).")
    private String bandwidth;

    @Option(
            names = "--cancel",
            description = "Cancel the migration in progress. The VM keeps running on its current host.")
    private boolean cancel;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() {
        PrintWriter out = spec.commandLine().getOut();
        if (cancel && (to != null || restart || postCopy)) {
            throw new CliException(
                    CliException.USAGE, "--cancel cannot be combined with --to, --restart or --post-copy");
        }
        Vms.Migrate asked = new Vms.Migrate(
                to,
                number("--max-downtime", downtime, "ms"),
                timeout == null ? null : Units.seconds("--timeout", timeout),
                number("--bandwidth", bandwidth, "MiB/s"),
                restart ? true : null,
                postCopy ? true : null);
        ApiClient client = node.client();
        if (cancel) {
            Named stays = client.ask(Vms.CANCEL_MIGRATION, null, vm);
            output.print(out, stays, o -> o.println(stays.name()));
            return 0;
        }
        Migration result;
        try (MoveBars bars = new MoveBars(spec.commandLine().getErr())) {
            Consumer<Migration> progress = output.quiet()
                    ? soFar -> {}
                    : !verbose && output.isTable() && Terminal.interactive() ? bars::show : rounds(out);
            result = Interruption.noting(
                    "the migration continues in the background: cancel it with 'stardust migrate " + vm + " --cancel'",
                    () -> Jobs.run(client, Vms.MIGRATE, asked, vm, progress, vm));
        }
        output.print(out, result, o -> o.println(summary(result)));
        return 0;
    }

    /** Returns a listener that prints each round once. */
    private Consumer<Migration> rounds(PrintWriter out) {
        int[] shown = {0};
        RoundProgressPrinter going = new RoundProgressPrinter(spec.commandLine().getErr());
        return soFar -> {
            for (; shown[0] < soFar.rounds().size(); shown[0]++) {
                Round round = soFar.rounds().get(shown[0]);
                boolean afterPause = isPostCopy(soFar.rounds(), shown[0]);
                boolean latest = shown[0] == soFar.rounds().size() - 1 && !round.isFinal() && !afterPause;
                String label = afterPause ? "post-copy" : round.isFinal() ? "final round" : "round " + round.round();
                output.print(out, round, o -> round(o, label, round, latest ? outlook(soFar) : ""));
            }
            going.accept(soFar.going());
        };
    }

    /** Round 1 after a final round belongs to the next VM of a group. */
    static boolean isPostCopy(List<Round> rounds, int index) {
        return index > 0 && rounds.get(index - 1).isFinal() && rounds.get(index).round() > 1;
    }

    static String summary(Migration move) {
        Moves.Outcome outcome =
                Objects.requireNonNullElse(move.outcome(), new Moves.Outcome(Moves.LIVE, "running", List.of()));
        boolean runs = outcome.state().equals("running");
        return move.vm() + (runs ? " runs" : " is " + outcome.state()) + " on " + move.to()
                + (outcome.alongside().isEmpty() ? "" : ", together with " + String.join(", ", outcome.alongside()))
                + ": " + move.totalMs() + " ms in total, " + Sizes.format(move.bytes()) + " sent"
                + (outcome.method().equals(Moves.RESTART) ? ", restarted" : "")
                + (runs && outcome.method().equals(Moves.LIVE)
                        ? String.format(Locale.ROOT, ", paused for %.1f ms", move.pausedUs() / 1000.0) + slowed(move)
                        : "");
    }

    private static String outlook(Migration soFar) {
        return "  about " + soFar.estimateMs() + " ms left" + slowed(soFar);
    }

    private static String slowed(Migration move) {
        return move.slowedPercent() == 0 ? "" : ", guest throttled by " + move.slowedPercent() + " %";
    }

    static Integer number(String option, String text, String unit) {
        if (text != null && !text.matches("[0-9]{1,9}(" + unit + ")?")) {
            throw new CliException(
                    CliException.USAGE,
                    option + " must be a whole number of " + unit + ", like 100" + unit + ", not '" + text + "'");
        }
        return text == null ? null : Integer.valueOf(text.replace(unit, ""));
    }

    private static void round(PrintWriter out, String label, Round r, String estimate) {
        out.printf(
                "%-11s %7d pages sent  %10s  skipped: %d zero, %d in base, %d duplicate, %d unchanged  %d disk blocks sent  %d ms%s%n",
                label,
                r.sent(),
                Sizes.format(r.bytes()),
                r.zero(),
                r.base(),
                r.same(),
                r.unchanged(),
                r.diskBlocks(),
                r.ms(),
                estimate);
    }
}
