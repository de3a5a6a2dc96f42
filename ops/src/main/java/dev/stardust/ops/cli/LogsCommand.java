package dev.stardust.ops.cli;

import dev.stardust.ops.resource.Guests;
import dev.stardust.ops.resource.Vms;
import java.io.PrintWriter;
import java.nio.charset.StandardCharsets;
import java.time.Clock;
import java.time.ZoneId;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "logs",
        mixinStandardHelpOptions = true,
        description = {
            "Print a VM's console output.",
            "This is the output of the serial port, which includes the output of the VM's main command."
        },
        footer = "stardust logs -f --tail 20 web")
final class LogsCommand implements Callable<Integer> {
    private static final long POLL_MS = 250;

    @Mixin
    private NodeOptions node;

    @Option(
            names = {"-f", "--follow"},
            description = "Keep printing new output until the VM stops, also across migrations.")
    private boolean follow;

    @Option(
            names = {"-n", "--tail"},
            paramLabel = "LINES",
            defaultValue = "-1",
            description = "Show only the last LINES lines (default: all).")
    private int tail;

    @Option(
            names = "--since",
            paramLabel = "TIME",
            description =
                    "Show only output since a duration ago (10m, 1h30m), a time (2026-01-02T15:04:05Z) or a Unix timestamp.")
    private String since;

    @Option(
            names = "--for",
            paramLabel = "SECONDS",
            defaultValue = "0",
            description = "With -f, stop following after this many seconds (default: no limit).")
    private int forSeconds;

    @Parameters(paramLabel = "VM", description = "Name of the VM.")
    private String vm;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() throws InterruptedException {
        ApiClient client = node.client();
        PrintWriter out = spec.commandLine().getOut();
        long offset = since == null ? 0 : offsetSince(client);
        long end = forSeconds == 0 ? Long.MAX_VALUE : System.nanoTime() + forSeconds * 1_000_000_000L;
        StringBuilder held = new StringBuilder();
        boolean first = true;
        while (true) {
            // Check the state before reading the log, so that the last output of a stopping VM is not missed.
            boolean over = follow
                    && StoppedStates.has(
                            client.tree(Vms.GET, null, "", vm).path("state").asText());
            Guests.Log part = client.askWith("offset=" + offset, Guests.LOG, null, vm);
            byte[] bytes = part.data();
            offset = part.next();
            held.append(new String(bytes, StandardCharsets.UTF_8));
            if (bytes.length > 0 && !(first && tail >= 0 && part.more())) {
                String text = taken(held);
                out.print(first && tail >= 0 ? lastLines(text, tail) : text);
                out.flush();
                first = false;
            }
            if (part.more()) {
                continue;
            }
            first = false;
            if (!follow || over || System.nanoTime() > end) {
                return 0;
            }
            Thread.sleep(POLL_MS);
        }
    }

    private long offsetSince(ApiClient client) {
        long sinceMs = PointInTime.epochMs("--since", since, Clock.system(ZoneId.systemDefault()));
        return client.askWith("sinceMs=" + sinceMs, Guests.SEEK_LOG, null, vm).next();
    }

    /**
     * Drains the buffer and converts CRLF to LF. A trailing CR stays buffered, because its LF may come with the next
     * read.
     */
    private static String taken(StringBuilder held) {
        boolean half = held.charAt(held.length() - 1) == '\r';
        String text = held.substring(0, held.length() - (half ? 1 : 0)).replace("\r\n", "\n");
        held.setLength(0);
        held.append(half ? "\r" : "");
        return text;
    }

    private static String lastLines(String text, int lines) {
        if (lines == 0) {
            return "";
        }
        int at = text.length();
        for (int seen = 0; at > 0; at--) {
            if (text.charAt(at - 1) == '\n' && at != text.length() && ++seen == lines) {
                break;
            }
        }
        return text.substring(at);
    }
}
