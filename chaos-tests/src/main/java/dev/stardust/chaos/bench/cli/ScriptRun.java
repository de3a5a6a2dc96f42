package dev.stardust.chaos.bench.cli;

import dev.stardust.chaos.bench.cli.ChangeScript.Step;
import dev.stardust.cluster.protocol.Causes;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CancellationException;
import java.util.function.BiConsumer;

/**
 * The results of one {@link ChangeScript}.
 *
 * @param cells the milliseconds of each timed step, or {@link #FAILED} or {@link #SKIPPED}
 */
record ScriptRun(Map<Step, String> cells, List<String> failures) {
    static final String FAILED = "failed";
    static final String SKIPPED = "skipped";

    interface Timer {
        long ms(Step step) throws IOException;
    }

    /**
     * Runs the steps, and continues after a failure, so that one run shows all failures. Only a failure before the first
     * group skips the remaining steps, which all depend on those lines.
     */
    static ScriptRun of(List<Step> steps, Timer timer, BiConsumer<String, String> log) {
        ScriptRun run = new ScriptRun(new LinkedHashMap<>(), new ArrayList<>());
        boolean skipping = false;
        for (Step step : steps) {
            String cell = SKIPPED;
            if (!skipping) {
                try {
                    cell = Long.toString(timer.ms(step));
                    log.accept(cell, (step.timed() ? "" : "    ") + step.text());
                } catch (CancellationException e) {
                    throw e;
                } catch (IOException | RuntimeException e) {
                    cell = FAILED;
                    skipping = step.setsUp();
                    String failure = step.text() + ": " + Causes.text(e);
                    run.failures.add(failure);
                    log.accept(cell, failure);
                }
            }
            if (step.timed()) {
                run.cells.put(step, cell);
            }
        }
        return run;
    }
}
