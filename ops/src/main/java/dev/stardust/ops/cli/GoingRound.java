package dev.stardust.ops.cli;

import dev.stardust.ops.resource.Vms.Going;
import java.io.PrintWriter;
import java.util.function.Consumer;

/** Tells of a round of a migration that lasts: at once, and then with each tenth of it. */
final class GoingRound implements Consumer<Going> {
    private static final int STEP_PERCENT = 10;

    private final PrintWriter err;
    private Going told;

    GoingRound(PrintWriter err) {
        this.err = err;
    }

    /** @param now null while none is known */
    @Override
    public void accept(Going now) {
        if (now == null
                || now.leftMs() < 1000
                || (told != null && told.round() == now.round() && now.percent() < told.percent() + STEP_PERCENT)) {
            return;
        }
        told = now;
        err.println("round " + now.round() + " is at " + now.percent() + " %, about " + Units.duration(now.leftMs())
                + " more");
        err.flush();
    }
}
