package dev.stardust.chaos.lab;

import dev.stardust.chaos.lab.Marker.Kind;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;

/** Parses the console output of a run of lab test cases into a result and a log for each case. Thread-safe. */
final class LabConsole {
    /** Messages that show a failure of the lab's kernel, which can happen when it has several CPUs. */
    private static final List<String> KERNEL_FAILURES = List.of("soft lockup", "Kernel panic - not syncing");

    /** The prefix of a line of guest output. */
    private static final String RELAYED = "| ";

    /** The keep-alive line that the test runner prints periodically. */
    static final String ALIVE = "lab: alive";

    /** The number of trailing lines shown for a case that never started. */
    private static final int TAIL_LINES = 60;

    private final List<String> names;
    private final Consumer<String> listener;
    private final List<String> lines = new ArrayList<>();
    private final Map<String, Integer> begins = new LinkedHashMap<>();
    private final Map<String, Verdict> verdicts = new LinkedHashMap<>();
    private boolean kernelFailed;
    private long heard;

    /** @param names the cases that are expected to run */
    LabConsole(List<String> names) {
        this(names, line -> {});
    }

    /** Like {@link #LabConsole(List)}, with a listener that also receives every line. */
    LabConsole(List<String> names, Consumer<String> listener) {
        this.names = List.copyOf(names);
        this.listener = listener;
    }

    /** Processes a console line. */
    synchronized void add(String raw) {
        String line = raw.stripTrailing();
        if (line.isEmpty()) {
            return; // The echo of the watchdog's newline does not show that the test runner is alive.
        }
        heard++;
        listener.accept(line);
        if (line.equals(ALIVE)) {
            return;
        }
        Optional<Marker> marker = Marker.parse(line);
        if (marker.isEmpty()) {
            lines.add(line);
            kernelFailed |=
                    !line.startsWith(RELAYED) && KERNEL_FAILURES.stream().anyMatch(line::contains);
            return;
        }
        Marker m = marker.get();
        if (m.kind() == Kind.BEGIN) {
            begins.put(m.name(), lines.size());
        } else {
            verdicts.putIfAbsent(
                    m.name(), new Verdict(m.name(), m.kind() == Kind.OK, m.detail(), since(m.name(), lines.size())));
        }
    }

    private List<String> since(String name, int limit) {
        int end = lines.size();
        return lines.subList(begins.getOrDefault(name, Math.max(0, end - limit)), end);
    }

    /** The number of non-empty lines received. */
    synchronized long lineCount() {
        return heard;
    }

    /** Whether the lab's own kernel hung or panicked. */
    synchronized boolean kernelFailed() {
        return kernelFailed;
    }

    /** Whether every case has a result. */
    synchronized boolean isComplete() {
        return verdicts.keySet().containsAll(names);
    }

    /** Whether a case has no result. */
    synchronized boolean isUnfinished(String name) {
        return !verdicts.containsKey(name);
    }

    /**
     * Returns the result of each case. A case without a result marker has failed.
     *
     * @param end how the run stopped, used as the reason for such cases
     */
    synchronized List<Verdict> verdicts(String end) {
        List<Verdict> all = new ArrayList<>();
        for (String name : names) {
            Verdict verdict = verdicts.get(name);
            if (verdict == null) {
                String why = begins.containsKey(name) ? "the case did not finish: " : "the case did not start: ";
                verdict = new Verdict(name, false, why + end, since(name, TAIL_LINES));
            }
            all.add(verdict);
        }
        return all;
    }
}
