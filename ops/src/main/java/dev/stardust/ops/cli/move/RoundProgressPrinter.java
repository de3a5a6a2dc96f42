package dev.stardust.ops.cli.move;

import dev.stardust.ops.cli.context.Units;
import dev.stardust.ops.resource.Vms.Going;
import java.io.PrintWriter;
import java.util.function.Consumer;

/** Prints the progress of a long pre-copy round of a migration: once at first, then every 10 %. */
final class RoundProgressPrinter implements Consumer<Going> {
    private static final int STEP_PERCENT = 10;

    private final PrintWriter err;
    private Going told;

    RoundProgressPrinter(PrintWriter err) {
        this.err = err;
    }

    /** @param now the current round's progress, or null if it is unknown */
    @Override
    public void accept(Going now) {
        if (now == null
                || now.leftMs() < 1000
                || (told != null && told.round() == now.round() && now.percent() < told.percent() + STEP_PERCENT)) {
            return;
        }
        told = now;
        err.println("round " + now.round() + " is at " + now.percent() + " %, about " + Units.duration(now.leftMs())
                + " left");
        err.flush();
    }
}
