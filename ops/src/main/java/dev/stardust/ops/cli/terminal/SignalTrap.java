package dev.stardust.ops.cli.terminal;

import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.LauncherConnection;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.IntConsumer;
import org.jline.utils.Signals;

/** Intercepts SIGHUP, SIGINT and SIGTERM until closed, and passes them to a handler instead of exiting. */
public final class SignalTrap implements AutoCloseable {
    static final int HANG_UP = 1;
    static final int INTERRUPT = 2;
    public static final int TERMINATE = 15;

    private static final Map<String, Integer> NUMBERS = Map.of("HUP", HANG_UP, "INT", INTERRUPT, "TERM", TERMINATE);

    private final Map<String, Object> before = new LinkedHashMap<>();
    private volatile IntConsumer handler = number -> {};

    /** Signals are ignored until a handler is set with {@link #to}. */
    public SignalTrap() {
        CliContext.current().launcher().ifPresent(launcher -> launcher.trapSignals(number -> handler.accept(number)));
        if (CliContext.current().ownsProcess()) {
            NUMBERS.forEach(
                    (name, number) -> before.put(name, Signals.register(name, () -> this.handler.accept(number))));
        }
    }

    /** Sets the handler. It receives each signal's number on a separate thread. */
    public void to(IntConsumer other) {
        handler = other;
    }

    @Override
    public void close() {
        before.forEach(Signals::unregister);
        CliContext.current().launcher().ifPresent(LauncherConnection::releaseSignals);
    }
}
