package dev.stardust.vm.guest;

import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A guest's report of a garbage collection.
 *
 * @param complete whether the guest finished before the timeout
 */
public record GcReport(List<Collector> collectors, boolean complete) {
    /** The report of a guest that did not respond. */
    public static final GcReport NONE = new GcReport(List.of(), false);

    private static final int MAX_COLLECTORS = 64;
    private static final Pattern LINE =
            Pattern.compile("(jvm|hook)\t([^\t]{0,64})\t(ok|skipped|failed|timeout)\t([0-9]{1,9})\t([^\t]{0,200})");

    /**
     * The result of one JVM or hook.
     *
     * @param kind jvm or hook
     * @param name the JVM's pid or the hook's file name
     * @param status ok, skipped, failed or timeout
     * @param detail explains the status; may be empty
     */
    public record Collector(String kind, String name, String status, long tookMs, String detail) {}

    public GcReport {
        collectors = List.copyOf(collectors);
    }

    /** Parses the untrusted output of the agent. Unknown lines are ignored. */
    static GcReport parse(String output) {
        List<String> lines = output.replaceAll("[\\p{C}&&[^\t\n]]", "?").lines().toList();
        return new GcReport(
                lines.stream()
                        .map(LINE::matcher)
                        .filter(Matcher::matches)
                        .limit(MAX_COLLECTORS)
                        .map(line -> new Collector(
                                line.group(1),
                                line.group(2),
                                line.group(3),
                                Long.parseLong(line.group(4)),
                                line.group(5)))
                        .toList(),
                lines.contains("complete"));
    }

    /** Returns the first reason why the collection is incomplete, or an empty string. */
    public String problem() {
        for (Collector each : collectors) {
            boolean failed = each.status().equals("failed");
            if (failed || each.status().equals("timeout")) {
                return each.kind() + " " + each.name() + (failed ? " failed" : " timed out");
            }
        }
        return complete ? "" : "the guest did not finish before the timeout";
    }
}
