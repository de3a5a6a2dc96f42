package dev.stardust.ops.cli;

import dev.stardust.chunk.offline.LocalStore;
import java.io.IOException;
import java.io.PrintWriter;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Spec;

/** A command that does one thing with a store in a folder. */
abstract class StoreAction implements Callable<Integer> {
    @Mixin
    private StoreOption store;

    @Spec
    private CommandSpec spec;

    private int exitCode;

    abstract void act(LocalStore local) throws IOException;

    /** Applies an action to each name, and prints each result or failure. */
    final void forEachName(List<String> names, NameLoop.Action<String> action) {
        exitCode = NameLoop.print(spec, names, action);
    }

    /** Does it where no store is named, if it can be done so. */
    boolean didWithoutStore() throws IOException {
        return false;
    }

    /** Where answers go. */
    final PrintWriter out() {
        return spec.commandLine().getOut();
    }

    @Override
    public final Integer call() throws IOException {
        if (store.isGiven() || !didWithoutStore()) {
            try (LocalStore local = store.open()) {
                act(local);
            }
        }
        out().flush();
        return exitCode;
    }
}
