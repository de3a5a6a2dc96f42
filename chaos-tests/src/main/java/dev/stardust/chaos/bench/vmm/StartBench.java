package dev.stardust.chaos.bench.vmm;

import java.io.IOException;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Measures guest start times, alternating between the VMMs. */
final class StartBench {
    /** Warm-up rounds for the long-running processes and the page cache. */
    static final int WARM_UP = 10;

    private final List<Starter> starters;
    private final PrintStream out;

    StartBench(List<Starter> starters, PrintStream out) {
        this.starters = List.copyOf(starters);
        this.out = out;
    }

    /**
     * The start times of one VMM.
     *
     * @param firstUs the very first start, which is excluded from the median
     * @param us the starts after the warm-up
     */
    record Figures(double firstUs, List<Double> us) {}

    /** Runs the given number of rounds and returns the results by starter name. */
    Map<String, Figures> run(Guest guest, int rounds) throws IOException {
        Map<String, Figures> results = new LinkedHashMap<>();
        for (int round = -WARM_UP; round < rounds; round++) {
            for (int i = 0; i < starters.size(); i++) {
                // Rotate the order, so that the side effects of one starter (caches, a busy disk) affect all the
                // others.
                Starter starter = starters.get(Math.floorMod(i + round, starters.size()));
                double us = starter.firstLineUs(guest);
                if (round == -WARM_UP) {
                    results.put(starter.name(), new Figures(us, new ArrayList<>()));
                } else if (round >= 0) {
                    results.get(starter.name()).us().add(us);
                }
            }
        }
        out.println("start of " + guest.name() + ": " + rounds + " rounds done");
        Map<String, Figures> inOrder = new LinkedHashMap<>();
        starters.forEach(s -> inOrder.put(s.name(), results.get(s.name())));
        return inOrder;
    }
}
