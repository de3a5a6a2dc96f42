package dev.stardust.ops.cli.move;

import dev.stardust.ops.cli.context.Units;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.resource.Vms;
import java.io.PrintWriter;
import java.util.List;
import java.util.Locale;

/** Draws one progress bar for each VM or volume that is moving, below the other output of a terminal. */
final class MoveBars implements AutoCloseable {
    private static final int WIDTH = 24;

    /** A line that wraps could not be erased. */
    private static final int MAX_LINE = 79;

    private static final String ERASE_LINE_ABOVE = "\u001b[1A\u001b[2K";

    /** One bar. {@code detail} follows the percentage. */
    record Bar(String name, int percent, String detail) {}

    private final PrintWriter terminal;
    private List<Bar> shown = List.of();

    MoveBars(PrintWriter terminal) {
        this.terminal = terminal;
    }

    /** Replaces the bars. */
    void show(List<Bar> bars) {
        if (bars.equals(shown)) {
            return;
        }
        terminal.print(ERASE_LINE_ABOVE.repeat(shown.size()));
        int nameWidth = bars.stream().mapToInt(bar -> bar.name().length()).max().orElse(0);
        for (Bar bar : bars) {
            int filled = Math.max(0, Math.min(WIDTH, bar.percent() * WIDTH / 100));
            String line = Printable.of(String.format(
                    Locale.ROOT,
                    "%s%s [%s%s] %3d%% %s",
                    bar.name(),
                    " ".repeat(nameWidth - bar.name().length()),
                    "=".repeat(filled),
                    " ".repeat(WIDTH - filled),
                    bar.percent(),
                    bar.detail()));
            terminal.println(line.substring(0, Math.min(line.length(), MAX_LINE)));
        }
        terminal.flush();
        shown = List.copyOf(bars);
    }

    /** Shows the single bar of a move, once it has made progress. */
    void show(Vms.Migration move) {
        Vms.Going going = move.going();
        if (going != null) {
            String round = going.round() > 1 ? ", round " + going.round() : "";
            String left = going.leftMs() < 1000 ? "" : ", " + Units.duration(going.leftMs()) + " left";
            show(List.of(new Bar(move.vm(), going.percent(), "to " + move.to() + round + left)));
        }
    }

    void erase() {
        show(List.of());
    }

    @Override
    public void close() {
        erase();
    }
}
