package dev.stardust.chaos.soak;

import dev.stardust.chaos.report.ReportTable;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * What the nodes used during {@code soak churn}.
 *
 * @param start the use of the empty cluster
 * @param samples at least two samples under load
 * @param end the use after everything was removed
 */
record ResourceHistory(
        Map<NodeResource, Long> start, List<Map<NodeResource, Long>> samples, Map<NodeResource, Long> end) {

    /** Describes each use that has not leveled off, or has not returned to its start. */
    List<String> leaks() {
        List<String> leaks = new ArrayList<>();
        for (NodeResource resource : start.keySet()) {
            if (secondHalf(resource) > resource.allowedAfter(firstHalf(resource))) {
                leaks.add("%s grew from %d to %d under the same load"
                        .formatted(resource.title(), firstHalf(resource), secondHalf(resource)));
            }
            if (end.get(resource) > resource.allowedAfter(start.get(resource))) {
                leaks.add("%s went from %d to %d in the empty cluster"
                        .formatted(resource.title(), start.get(resource), end.get(resource)));
            }
        }
        return leaks;
    }

    ReportTable table() {
        ReportTable table = new ReportTable("", "empty", "peak, first half", "peak, second half", "empty again");
        for (NodeResource resource : start.keySet()) {
            table.row(
                    resource.title(),
                    start.get(resource).toString(),
                    Long.toString(firstHalf(resource)),
                    Long.toString(secondHalf(resource)),
                    end.get(resource).toString());
        }
        return table;
    }

    private long firstHalf(NodeResource resource) {
        return peak(resource, 0, samples.size() / 2);
    }

    private long secondHalf(NodeResource resource) {
        return peak(resource, samples.size() / 2, samples.size());
    }

    private long peak(NodeResource resource, int from, int to) {
        return samples.subList(from, to).stream()
                .mapToLong(sample -> sample.get(resource))
                .max()
                .orElseThrow();
    }
}
