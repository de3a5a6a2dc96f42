package dev.stardust.ops.cli.vm;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.resource.Guests;
import dev.stardust.ops.resource.Guests.LogRun;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.function.Consumer;

/** Reads a VM's log from a node, a part at a time. */
public final class VmLog {
    private static final String CONSOLE = "console";

    /**
     * Selects the output.
     *
     * @param sinceMs the time of the first output to read, or null
     * @param console whether to read the console in place of the main command's output
     */
    public record Selection(Long sinceMs, boolean timed, boolean console) {}

    /**
     * Output of one stream.
     *
     * @param text one character for each byte, because the output need not be UTF-8
     */
    public record Piece(boolean errors, String text) {
        byte[] bytes() {
            return text.getBytes(StandardCharsets.ISO_8859_1);
        }
    }

    private final ApiClient client;
    private final String vm;
    private final String parameters;
    private long offset;
    private List<Piece> earlier = List.of();

    /** Whether the console's output ended with a CR, whose LF may come with the next read. */
    private boolean heldReturn;

    /** The number of lines to keep of the existing log, or -1 for all. */
    private int tail;

    public VmLog(ApiClient client, String vm, Selection selection, int tail) {
        this.client = client;
        this.vm = vm;
        this.tail = tail;
        parameters = (selection.timed() ? "&timestamps=true" : "") + (selection.console() ? "&stream=" + CONSOLE : "");
        offset = selection.sinceMs() == null
                ? 0
                : client.askWith("sinceMs=" + selection.sinceMs(), Guests.SEEK_LOG, null, vm)
                        .next();
    }

    /** Puts this output before the VM's own. */
    public VmLog startingWith(List<Piece> pieces) {
        earlier = pieces;
        return this;
    }

    /** Passes on the output since the last call. */
    public void read(Consumer<Piece> out) {
        if (tail < 0) {
            readAll(out);
            return;
        }
        Deque<Piece> pieces = new ArrayDeque<>();
        readAll(pieces::add);
        lastLines(pieces, tail).forEach(out);
        tail = -1;
    }

    private void readAll(Consumer<Piece> out) {
        earlier.forEach(out);
        earlier = List.of();
        Guests.Log part;
        do {
            part = client.askWith("offset=" + offset + parameters, Guests.LOG, null, vm);
            offset = part.next();
            int at = 0;
            for (LogRun run : part.runs() == null ? List.of(new LogRun(CONSOLE, part.data().length)) : part.runs()) {
                String text = new String(part.data(), at, run.bytes(), StandardCharsets.ISO_8859_1);
                at += run.bytes();
                text = run.stream().equals(CONSOLE) ? withoutReturns(text) : text;
                if (!text.isEmpty()) {
                    out.accept(new Piece(run.stream().equals("stderr"), text));
                }
            }
        } while (part.more());
    }

    /** Undoes the serial port's conversion of LF to CRLF. */
    private String withoutReturns(String text) {
        String all = heldReturn ? "\r" + text : text;
        heldReturn = all.endsWith("\r");
        return all.substring(0, all.length() - (heldReturn ? 1 : 0)).replace("\r\n", "\n");
    }

    private static Deque<Piece> lastLines(Deque<Piece> pieces, int lines) {
        Deque<Piece> kept = new ArrayDeque<>();
        int seen = 0;
        while (seen < lines && !pieces.isEmpty()) {
            Piece piece = pieces.removeLast();
            int at = piece.text().length() - (kept.isEmpty() ? 1 : 0);
            while (at > 0 && !(piece.text().charAt(at - 1) == '\n' && ++seen == lines)) {
                at--;
            }
            kept.addFirst(new Piece(piece.errors(), piece.text().substring(at)));
        }
        return kept;
    }
}
