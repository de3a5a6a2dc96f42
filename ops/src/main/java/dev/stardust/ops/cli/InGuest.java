package dev.stardust.ops.cli;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintWriter;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Callable;

/** A command in a guest at this process's own streams. */
final class InGuest {
    /** Our own failures, as docker tells them; all others are the command's. */
    static final int OWN_FAILURE = 125;

    /** The size of a command's terminal where there is none here. */
    private static final int COLUMNS = 80;

    private static final int ROWS = 24;

    private InGuest() {}

    /** Does that; what fails of ours has a code that few commands have. */
    static int guarded(PrintWriter err, Callable<Integer> work) {
        try {
            return work.call();
        } catch (CliException | IOException e) {
            err.println("stardust: " + e.getMessage());
            err.flush();
            return OWN_FAILURE;
        } catch (Exception e) {
            e.printStackTrace(err);
            err.flush();
            return OWN_FAILURE;
        }
    }

    /** How a session begins. */
    interface Begin {
        /** Begins it with that order, which is complete. */
        void begin(Map<String, Object> order) throws IOException;
    }

    /**
     * Runs one to its end.
     *
     * @param order what the API takes
     * @param terminal whether this terminal is the command's
     * @param input whether what is read here is for it
     * @param detachable whether one may leave it by keys
     */
    static SessionClient.End converse(
            SessionClient session,
            Map<String, Object> order,
            boolean terminal,
            boolean input,
            boolean detachable,
            Begin begin,
            SessionClient.Watch watch)
            throws IOException {
        if (terminal) {
            session.expectTerminal();
        }
        if (terminal && Terminal.isTerminal(0) && Terminal.isTerminal(1)) {
            return atTerminal(session, order, input, detachable, begin, watch);
        }
        Map<String, Object> all = new HashMap<>(order);
        if (terminal) {
            all.put("columns", COLUMNS);
            all.put("rows", ROWS);
        }
        begin.begin(all);
        if (input) {
            InputStream in = CliContext.current().in();
            session.readFrom(terminal ? new PipedTerminalInput(in) : in, null);
        }
        return session.writeTo(out(), CliContext.current().rawErr(), watch);
    }

    private static SessionClient.End atTerminal(
            SessionClient session,
            Map<String, Object> order,
            boolean input,
            boolean detachable,
            Begin begin,
            SessionClient.Watch watch)
            throws IOException {
        try (RawTerminal terminal = RawTerminal.enter()) {
            Map<String, Object> sized = new HashMap<>(order);
            sized.put("columns", terminal.columns());
            sized.put("rows", terminal.rows());
            begin.begin(sized);
            session.resize(terminal.columns(), terminal.rows());
            terminal.onResize(() -> session.resize(terminal.columns(), terminal.rows()));
            if (input) {
                session.readFrom(CliContext.current().in(), detachable ? new DetachKeys() : null);
            }
            return session.writeTo(out(), out(), watch);
        }
    }

    private static OutputStream out() {
        return CliContext.current().rawOut();
    }

    /** The code of a session's end, after its error was told. */
    static int code(SessionClient.End end, PrintWriter err) {
        if (!end.error().isEmpty()) {
            err.println("stardust: " + end.error());
            err.flush();
        }
        return end.code();
    }
}
