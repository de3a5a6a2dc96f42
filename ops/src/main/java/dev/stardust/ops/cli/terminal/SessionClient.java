package dev.stardust.ops.cli.terminal;

import dev.stardust.cluster.background.Background;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.resource.Guests;
import dev.stardust.ops.resource.Guests.Input;
import dev.stardust.ops.tools.copy.Pieces;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * Client for an exec or attach session in a guest. One thread polls the node for the command's output while others send
 * its input.
 */
public final class SessionClient {
    private static final int PIECE_BYTES = 64 << 10;

    /** After this many signals that the command ignores, the next one closes the session. */
    private static final int MAX_FORWARDED_SIGNALS = 3;

    /** How long a command at a terminal may take to act on SIGTERM. An interactive shell ignores that signal. */
    private static final long TERMINAL_GRACE_S = 3;

    private final ApiClient client;
    private final String vm;
    private final String id = UUID.randomUUID().toString();
    private volatile boolean started;
    private volatile boolean atTerminal;
    private volatile boolean over;
    private volatile int left = -1;
    private volatile CliException broken;
    private int interrupts;

    /**
     * The outcome of a session.
     *
     * @param error why the command has no exit code of its own, or empty
     */
    public record End(int code, String error) {}

    /** Returns whether the client has detached from the command. */
    public boolean detached() {
        return left >= 0;
    }

    /** A check that runs repeatedly until the command starts. It may throw a {@link CliException}. */
    public interface Watch {
        void check();
    }

    public SessionClient(ApiClient client, String vm) {
        this.client = client;
        this.vm = vm;
    }

    /**
     * Opens the session.
     *
     * @param order the request fields: command, env, workdir, user, columns, rows, stdin, expected
     */
    public void begin(Map<String, Object> order) {
        Map<String, Object> request = new HashMap<>(order);
        request.put("session", id);
        Guests.Output answer = client.ask(Guests.BEGIN, ApiClient.JSON.convertValue(request, Guests.Order.class), vm);
        if (answer.ended()) {
            throw new CliException(CliException.REFUSED, answer.error());
        }
    }

    /** Notes that the command has a terminal in the guest. */
    public void expectTerminal() {
        atTerminal = true;
    }

    public boolean started() {
        return started;
    }

    /** Forwards {@code in} to the command on background threads. */
    public void readFrom(InputStream in, DetachKeys keys) {
        readFrom(in, keys, true);
    }

    /** Unless it {@code closes} the command's input, the end of {@code in} detaches from the command. */
    public void readFrom(InputStream in, DetachKeys keys, boolean closes) {
        Pieces pieces = input(new Pieces(false), () -> !closes || (keys != null && keys.found()));
        daemon("input", () -> read(in, keys, pieces));
    }

    /** Returns a stream to the command's input. Writes fail once the command has exited. */
    public OutputStream input() {
        return input(new Pieces(true), () -> false);
    }

    private Pieces input(Pieces pieces, BooleanSupplier leaves) {
        daemon("sender", () -> sendAll(pieces, leaves));
        return pieces;
    }

    /** A task for a background thread. */
    private interface Work {
        void run() throws IOException;
    }

    private void daemon(String name, Work work) {
        Thread thread = new Thread(
                () -> {
                    try {
                        work.run();
                    } catch (IOException e) {
                        fail(new CliException(
                                CliException.REFUSED, "cannot read the input for the command: " + e.getMessage()));
                    } catch (CliException e) {
                        fail(e);
                    }
                },
                name);
        thread.setDaemon(true);
        thread.start();
    }

    private void read(InputStream in, DetachKeys keys, Pieces pieces) throws IOException {
        byte[] buffer = new byte[PIECE_BYTES];
        for (int n = in.read(buffer); n >= 0 && !over; n = in.read(buffer)) {
            byte[] bytes = Arrays.copyOf(buffer, n);
            pieces.put(keys == null ? bytes : keys.pass(bytes));
            if (keys != null && keys.found()) {
                break;
            }
        }
        pieces.close();
    }

    /** Sends the buffered input in batches. */
    private void sendAll(Pieces pieces, BooleanSupplier leaves) throws IOException {
        try {
            for (byte[] part = pieces.take(client.maxPayloadBytes());
                    part != null && !over;
                    part = pieces.take(client.maxPayloadBytes())) {
                send(part);
            }
            if (leaves.getAsBoolean()) {
                detach(0);
            } else if (!over) {
                put(Input.END);
            }
        } finally {
            pieces.drop();
        }
    }

    /** Blocks until the command has accepted the bytes, which must fit in one request. */
    public void send(byte[] bytes) {
        byte[] rest = bytes;
        while (rest.length > 0 && !over) {
            int taken = put(Input.of(rest));
            rest = Arrays.copyOfRange(rest, Math.min(taken, rest.length), rest.length);
        }
    }

    private int put(Input what) {
        Guests.Output answer = client.ask(Guests.INPUT, what, vm, id);
        return answer.ended() ? Integer.MAX_VALUE : answer.taken();
    }

    private void fail(CliException why) {
        if (!over) {
            broken = why;
        }
    }

    /** Resizes the command's terminal. */
    void resize(int columns, int rows) {
        quietly(Input.ofSize(columns, rows));
    }

    /**
     * Forwards a signal. Closes the session instead on SIGHUP, on repeated signals, or if the command has not started.
     */
    public void signal(int number) {
        interrupts++;
        if (!started || number == SignalTrap.HANG_UP || interrupts > MAX_FORWARDED_SIGNALS) {
            detach(128 + number);
        } else {
            quietly(Input.ofSignal(number));
            if (atTerminal && number == SignalTrap.TERMINATE) {
                Background.shared().after("detach", TimeUnit.SECONDS.toMillis(TERMINAL_GRACE_S), () -> {
                    if (!over) {
                        detach(128 + number);
                    }
                });
            }
        }
    }

    /** Closes the session. This kills an exec command, but a VM's main command keeps running. */
    public void detach(int code) {
        left = code;
        quietly(Input.LEAVE);
    }

    /** Sends a request whose failure {@link #writeTo} reports. */
    public void quietly(Input what) {
        try {
            put(what);
        } catch (CliException e) {
            fail(e);
        }
    }

    /** Copies the command's output to the streams until the session ends. */
    public End writeTo(OutputStream out, OutputStream errors, Watch watch) throws IOException {
        try {
            while (left < 0) {
                if (broken != null) {
                    throw broken;
                }
                Guests.Output part = client.ask(Guests.OUTPUT, null, vm, id);
                started |= part.started();
                OutputStream to = part.errors() ? errors : out;
                to.write(part.data());
                to.flush();
                if (part.ended() && left < 0) {
                    return new End(part.code(), part.error());
                }
                if (!started) {
                    watch.check();
                }
            }
            return new End(left, "");
        } catch (IOException | RuntimeException e) {
            over = true;
            detach(1);
            throw e;
        } finally {
            over = true;
        }
    }
}
