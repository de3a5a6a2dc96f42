package dev.stardust.ops.cli.terminal;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.Terminal;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintWriter;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Callable;

/** Connects a command in a guest to the CLI's standard streams and terminal. */
public final class GuestSessions {
    /** The exit code for Stardust's own failures, as in Docker. All other codes come from the guest command. */
    public static final int OWN_FAILURE = 125;

    /** The size of the guest's terminal when the CLI has no terminal. */
    private static final int COLUMNS = 80;

    private static final int ROWS = 24;

    private GuestSessions() {}

    /** Runs {@code work} and maps any failure to {@link #OWN_FAILURE}. */
    public static int guarded(PrintWriter err, Callable<Integer> work) {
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

    /** Opens a session. */
    public interface Begin {
        /** Sends the completed session request. */
        void begin(Map<String, Object> order) throws IOException;
    }

    /**
     * Runs a session until it ends.
     *
     * @param order the API request for the session
     * @param terminal whether the command gets a terminal
     * @param input whether standard input is forwarded
     * @param detachable whether Ctrl-P Ctrl-Q detaches
     */
    public static SessionClient.End runSession(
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

    /** Prints the session's error, if any, and returns its exit code. */
    public static int code(SessionClient.End end, PrintWriter err) {
        if (!end.error().isEmpty()) {
            err.println("stardust: " + end.error());
            err.flush();
        }
        return end.code();
    }
}
