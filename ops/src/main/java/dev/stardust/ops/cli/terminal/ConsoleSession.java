package dev.stardust.ops.cli.terminal;

import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.resource.Guests;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.UUID;
import org.jline.terminal.Attributes;
import org.jline.terminal.Size;
import org.jline.terminal.Terminal;
import org.jline.terminal.TerminalBuilder;
import org.jline.utils.NonBlockingReader;

/** Connects the local terminal to a VM's console by polling the node's API. */
public final class ConsoleSession {
    /** Ctrl-]. */
    private static final int LEAVE = 0x1d;

    /** How long to wait for a key before polling the guest's output. The wait grows while the console is idle. */
    private static final RetryPolicy KEY_WAIT = RetryPolicy.everyMs(10).doublingTo(Duration.ofMillis(160));

    private static final int MAX_KEYS = 4096;

    private final ApiClient client;
    private final String vm;
    private final String session = UUID.randomUUID().toString();
    private final boolean serial;
    private byte[] untaken = {};
    private Size told = new Size();
    private boolean sized;
    private boolean ended;

    /** @param serial whether to use the serial port even if the VM has a virtio console */
    public ConsoleSession(ApiClient client, String vm, boolean serial) {
        this.serial = serial;
        this.client = client;
        this.vm = vm;
    }

    /** Runs until the user disconnects or the console closes, then restores the terminal. */
    public int run() throws IOException {
        try (Terminal terminal = TerminalBuilder.builder().system(true).build()) {
            OutputStream out = terminal.output();
            exchange(out, told); // Fail before changing the terminal mode.
            Attributes before = terminal.enterRawMode();
            try {
                RawTerminal.makeTransparent(terminal);
                // Print the banner only now: a user who sees it may press Ctrl-C, which must reach the guest.
                say(out, "[console of " + vm + ": press Ctrl-] to disconnect]\r\n");
                boolean left = relay(terminal, out);
                say(
                        out,
                        left
                                ? "\r\n[disconnected from the console of " + vm + "]\r\n"
                                : "\r\n[the console was closed]\r\n");
            } finally {
                terminal.setAttributes(before);
            }
        }
        return 0;
    }

    /** Returns true if the user disconnected, false if the console closed. */
    private boolean relay(Terminal terminal, OutputStream out) throws IOException {
        NonBlockingReader keys = terminal.reader();
        long idleRounds = 0;
        while (!ended) {
            boolean left = readKeys(keys, KEY_WAIT.delay(idleRounds + 1).toMillis());
            boolean busy = untaken.length > 0;
            busy |= exchange(out, terminal.getSize());
            if (left) {
                return true;
            }
            idleRounds = busy ? 0 : idleRounds + 1;
        }
        return false;
    }

    /** Appends typed keys to the pending input. Returns true if the user disconnects. */
    private boolean readKeys(NonBlockingReader keys, long waitMs) throws IOException {
        if (untaken.length >= MAX_KEYS) {
            return false;
        }
        StringBuilder typed = new StringBuilder();
        int key = keys.read(waitMs);
        while (key >= 0 && key != LEAVE && typed.length() < MAX_KEYS) {
            typed.append((char) key);
            key = keys.peek(1) >= 0 ? keys.read() : NonBlockingReader.READ_EXPIRED;
        }
        byte[] bytes = typed.toString().getBytes(StandardCharsets.UTF_8);
        byte[] all = Arrays.copyOf(untaken, untaken.length + bytes.length);
        System.arraycopy(bytes, 0, all, untaken.length, bytes.length);
        untaken = all;
        return key == LEAVE || key == NonBlockingReader.EOF;
    }

    /** Sends the pending input and prints the guest's output. Returns whether there was output. */
    private boolean exchange(OutputStream out, Size size) throws IOException {
        boolean resized = sized && !size.equals(told);
        Guests.Printed answer = client.ask(
                Guests.CONSOLE,
                new Guests.Typed(
                        session, serial, untaken, resized ? size.getColumns() : 0, resized ? size.getRows() : 0),
                vm);
        told = resized ? size : told;
        sized = answer.sized();
        untaken = Arrays.copyOfRange(untaken, answer.taken(), untaken.length);
        ended = answer.ended();
        byte[] printed = answer.output();
        out.write(printed);
        out.flush();
        return printed.length > 0;
    }

    private static void say(OutputStream out, String text) throws IOException {
        out.write(text.getBytes(StandardCharsets.US_ASCII));
        out.flush();
    }
}
