package dev.stardust.ops.cli.terminal;

import dev.stardust.ops.cli.context.CliContext;
import java.io.IOException;
import org.jline.terminal.Attributes;
import org.jline.terminal.Size;
import org.jline.terminal.Terminal;
import org.jline.terminal.TerminalBuilder;

/** Puts the CLI's terminal into raw mode until closed, so that every key reaches the guest. Loads JLine. */
final class RawTerminal implements AutoCloseable {
    private final Terminal terminal;
    private final Attributes before;

    private RawTerminal(Terminal terminal) {
        this.terminal = terminal;
        this.before = terminal.enterRawMode();
        makeTransparent(terminal);
        // JLine makes reads time out after 100 ms, which a stream would treat as the end of input.
        Attributes patient = terminal.getAttributes();
        patient.setControlChar(Attributes.ControlChar.VMIN, 1);
        patient.setControlChar(Attributes.ControlChar.VTIME, 0);
        terminal.setAttributes(patient);
    }

    static RawTerminal enter() throws IOException {
        CliContext.current().requirePlainJvm();
        return new RawTerminal(TerminalBuilder.builder().system(true).build());
    }

    /** Turns off signal keys such as Ctrl-C, and all output processing. */
    static void makeTransparent(Terminal terminal) {
        Attributes raw = terminal.getAttributes();
        raw.setLocalFlag(Attributes.LocalFlag.ISIG, false);
        raw.setOutputFlag(Attributes.OutputFlag.OPOST, false);
        terminal.setAttributes(raw);
    }

    int columns() {
        return size().getColumns();
    }

    int rows() {
        return size().getRows();
    }

    private Size size() {
        return terminal.getSize();
    }

    /** Runs {@code task} whenever the terminal is resized. */
    void onResize(Runnable task) {
        terminal.handle(Terminal.Signal.WINCH, signal -> task.run());
    }

    @Override
    public void close() throws IOException {
        terminal.setAttributes(before);
        terminal.close();
    }
}
