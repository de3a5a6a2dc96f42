package dev.stardust.ops.cli.support;

import dev.stardust.cluster.background.ShutdownHook;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.LauncherConnection;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;

/** Warns a user who interrupts the CLI that the operation continues on the cluster. */
public final class Interruption {
    private Interruption() {}

    /** Returns the result of {@code waiting}. Prints {@code words} if the process is terminated while it waits. */
    public static <T> T noting(String words, Supplier<T> waiting) {
        if (!CliContext.current().ownsProcess()) {
            Optional<LauncherConnection> launcher = CliContext.current().launcher();
            launcher.ifPresent(it -> it.setNote("stardust: " + words + "\n"));
            try {
                return waiting.get();
            } finally {
                launcher.ifPresent(it -> it.setNote(""));
            }
        }
        AtomicBoolean waits = new AtomicBoolean(true);
        ShutdownHook.add("interruption", () -> {
            if (waits.get()) {
                CliContext.current().err().println("stardust: " + words);
            }
        });
        try {
            return waiting.get();
        } finally {
            waits.set(false);
        }
    }
}
