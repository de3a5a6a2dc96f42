package dev.stardust.ops.cli.vm;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.resource.Guests;
import java.nio.charset.StandardCharsets;
import java.util.function.Consumer;

/** Reads a VM's log from a node, a part at a time. */
final class VmLog {
    private final ApiClient client;
    private final String vm;
    private final boolean timed;
    private final StringBuilder held = new StringBuilder();
    private long offset;

    /** The number of lines to keep of the existing log, or -1 for all. */
    private int tail;

    /** @param sinceMs the time of the first output to read, or null */
    VmLog(ApiClient client, String vm, Long sinceMs, int tail, boolean timed) {
        this.timed = timed;
        this.client = client;
        this.vm = vm;
        this.tail = tail;
        offset = sinceMs == null
                ? 0
                : client.askWith("sinceMs=" + sinceMs, Guests.SEEK_LOG, null, vm)
                        .next();
    }

    /** Passes on the output since the last call, with LF in place of CRLF. */
    void read(Consumer<String> out) {
        Guests.Log part;
        do {
            part = client.askWith("offset=" + offset + (timed ? "&timestamps=true" : ""), Guests.LOG, null, vm);
            offset = part.next();
            held.append(new String(part.data(), StandardCharsets.UTF_8));
            if (!held.isEmpty() && !(tail >= 0 && part.more())) {
                out.accept(tail >= 0 ? lastLines(taken(), tail) : taken());
            }
        } while (part.more());
        tail = -1;
    }

    /**
     * Drains the buffer and converts CRLF to LF. A trailing CR stays buffered, because its LF may come with the next
     * read.
     */
    private String taken() {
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
