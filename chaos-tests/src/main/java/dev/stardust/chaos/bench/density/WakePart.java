package dev.stardust.chaos.bench.density;

import dev.stardust.chaos.bench.Timings;
import dev.stardust.chaos.report.Report;
import java.io.IOException;

/** Compares the first response of a sleeping VM with that of a VM that starts from a snapshot. */
final class WakePart {
    private static final String WAKE = "request to a sleeping VM";
    private static final String SNAPSHOT = "`run --from SNAPSHOT`, then a request";

    private WakePart() {}

    static void measure(DensityNode node, int rounds, Report report) throws IOException {
        report.add("## First response from a Debian VM");
        node.importDebian();
        WebServer sleeper = node.serve("web");
        node.run("snapshot", "create", "web", "--name", "serving");
        Timings took = new Timings();
        for (int round = 0; round <= rounds; round++) {
            node.run("sleep", "web");
            DensityNode.settle(2);
            took.time(WAKE, sleeper::fetchPage);
            WebServer copy = WebServer.onFreePort();
            DensityNode.settle(2);
            took.time(SNAPSHOT, () -> {
                node.run("run", "-d", "--name", "copy", "-p", copy.publishedPort(), "--from", "serving");
                copy.awaitPage();
            });
            node.run("rm", "--force", "copy");
        }
        report.add(took.comparedWith(SNAPSHOT));
    }
}
