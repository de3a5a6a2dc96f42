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
        description =
                "Prints what a VM wrote to its serial port, which has also what the command wrote that it is there for.")
final class LogsCommand implements Callable<Integer> {
    private static final long POLL_MS = 250;

    @Mixin
    private NodeOptions node;

    @Option(
            names = {"-f", "--follow"},
            description = "go on printing until the VM ends, also after it moved to another host")
    private boolean follow;

    @Option(
            names = {"-n", "--tail"},
            paramLabel = "LINES",
            defaultValue = "-1",
            description = "only the last LINES lines")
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
            description = "with -f, stop after so many seconds (default: never)")
    private int forSeconds;

    @Parameters(paramLabel = "VM")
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
            // Asked before the log, so that the last words of one that ends are read.
            boolean over = follow
                    && RestStates.has(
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

    /** What is held, with ends of lines as a text has them: at a serial port each is two characters, which may come apart. */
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
