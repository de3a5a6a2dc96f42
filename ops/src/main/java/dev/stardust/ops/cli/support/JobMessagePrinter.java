package dev.stardust.ops.cli.support;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.PrintWriter;
import java.util.HashSet;
import java.util.Set;
import java.util.function.Consumer;

/** Prints the progress messages of a long-running job, such as a rolling update. Each message is printed once. */
public final class JobMessagePrinter implements Consumer<JsonNode> {
    private final PrintWriter err;
    private final Set<String> printed = new HashSet<>();

    public JobMessagePrinter(PrintWriter err) {
        this.err = err;
    }

    @Override
    public void accept(JsonNode job) {
        for (JsonNode line : job.path("result").path("news")) {
            if (printed.add(line.asText())) {
                err.println(Printable.of(line.asText()));
            }
        }
        err.flush();
    }
}
