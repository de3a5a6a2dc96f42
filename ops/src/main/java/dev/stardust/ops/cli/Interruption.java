package dev.stardust.ops.cli;

import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;

/** Tells who ends a command by a signal that its work does not end with it. */
final class Interruption {
    private Interruption() {}

    /** Gives what {@code waiting} does; the words are printed if this process is ended meanwhile. */
    static <T> T noting(String words, Supplier<T> waiting) {
        if (!CliContext.current().ownsProcess()) {
            return waiting.get();
        }
        AtomicBoolean waits = new AtomicBoolean(true);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            if (waits.get()) {
                CliContext.current().err().println("stardust: " + words);
            }
        }));
        try {
            return waiting.get();
        } finally {
            waits.set(false);
        }
    }
}
