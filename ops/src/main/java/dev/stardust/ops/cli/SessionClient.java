package dev.stardust.ops.cli;

import dev.stardust.ops.copy.Pieces;
import dev.stardust.ops.resource.Guests;
import dev.stardust.ops.resource.Guests.Input;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * A command in a guest, by the node's API, with streams of this process: what it writes is asked for by one thread while another one hands
 * on what is for it.
 */
final class SessionClient {
    private static final int PIECE_BYTES = 64 << 10;

    /** Who is interrupted so often while the guest does not care wants to leave. */
    private static final int PATIENCE = 3;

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
     * How it ended.
     *
     * @param error why there is no code of the command, or empty
     */
    record End(int code, String error) {}

    /** What is asked again and again while the command has not begun; may throw a {@link CliException}. */
    interface Watch {
        void look();
    }

    SessionClient(ApiClient client, String vm) {
        this.client = client;
        this.vm = vm;
    }

    /**
     * Begins.
     *
     * @param order as the API takes it: command, env, workdir, user, columns, rows, stdin, expected
     */
    void begin(Map<String, Object> order) {
        Map<String, Object> request = new HashMap<>(order);
        request.put("session", id);
        Guests.Output answer = client.ask(Guests.BEGIN, ApiClient.JSON.convertValue(request, Guests.Order.class), vm);
        if (answer.ended()) {
            throw new CliException(CliException.REFUSED, answer.error());
        }
    }

    /** Notes that the command has a terminal in the guest. */
    void expectTerminal() {
        atTerminal = true;
    }

    boolean started() {
        return started;
    }

    /** Hands on what is read from there, on threads of its own. */
    void readFrom(InputStream in, DetachKeys keys) {
        Pieces pieces = input(new Pieces(false), () -> keys != null && keys.found());
        daemon("input", () -> read(in, keys, pieces));
    }

    /** Hands on what is written there, up to its end; to write fails once the command is over. */
    OutputStream input() {
        return input(new Pieces(true), () -> false);
    }

    private Pieces input(Pieces pieces, BooleanSupplier leaves) {
        daemon("sender", () -> sendAll(pieces, leaves));
        return pieces;
    }

    /** Work of a thread here. */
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
                                CliException.REFUSED, "cannot read what is for the command: " + e.getMessage()));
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

    /** Sends at once what was written meanwhile. */
    private void sendAll(Pieces pieces, BooleanSupplier leaves) throws IOException {
        try {
            for (byte[] part = pieces.take(client.mostBytes());
                    part != null && !over;
                    part = pieces.take(client.mostBytes())) {
                send(part);
            }
            if (leaves.getAsBoolean()) {
                leave(0);
            } else if (!over) {
                put(Input.END);
            }
        } finally {
            pieces.drop();
        }
    }

    private void send(byte[] bytes) {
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

    /** Its terminal has that size. */
    void resize(int columns, int rows) {
        quietly(Input.ofSize(columns, rows));
    }

    /** Sends it a signal; whoever insists, or interrupts before it began, leaves. */
    void signal(int number) {
        interrupts++;
        if (!started || number == SignalTrap.HANG_UP || interrupts > PATIENCE) {
            leave(128 + number);
        } else {
            quietly(Input.ofSignal(number));
            if (atTerminal && number == SignalTrap.TERMINATE) {
                CompletableFuture.delayedExecutor(TERMINAL_GRACE_S, TimeUnit.SECONDS)
                        .execute(() -> {
                            if (!over) {
                                leave(128 + number);
                            }
                        });
            }
        }
    }

    /** Is done with it: a command of ours is killed, one that the VM is there for goes on. */
    void leave(int code) {
        left = code;
        quietly(Input.LEAVE);
    }

    private void quietly(Input what) {
        try {
            put(what);
        } catch (CliException e) {
            fail(e);
        }
    }

    /** Writes what the command writes until it is over. */
    End writeTo(OutputStream out, OutputStream errors, Watch watch) throws IOException {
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
                    watch.look();
                }
            }
            return new End(left, "");
        } catch (IOException | RuntimeException e) {
            over = true;
            leave(1);
            throw e;
        } finally {
            over = true;
        }
    }
}
