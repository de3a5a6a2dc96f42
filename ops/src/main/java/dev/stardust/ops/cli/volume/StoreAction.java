package dev.stardust.ops.cli.volume;

import dev.stardust.chunk.offline.LocalStore;
import dev.stardust.ops.cli.support.NameLoop;
import dev.stardust.ops.cli.support.StoreOption;
import java.io.IOException;
import java.io.PrintWriter;
import java.util.concurrent.Callable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Spec;

/** Base class for commands that open a local chunk store and act on it. */
abstract class StoreAction implements Callable<Integer> {
    @Mixin
    private StoreOption store;

    @Spec
    private CommandSpec spec;

    @Mixin
    NameLoop loop;

    abstract void act(LocalStore local) throws IOException;

    /** Runs the command against the cluster when no store is given. Returns false if the command requires a store. */
    boolean didWithoutStore() throws IOException {
        return false;
    }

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
        return loop.exitCode();
    }
}
