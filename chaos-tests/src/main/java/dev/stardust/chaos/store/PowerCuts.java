package dev.stardust.chaos.store;

import dev.stardust.chaos.lab.PowerCutLab;
import dev.stardust.vm.platform.FileTree;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;

/**
 * Tests a chunk store against power loss. Each round kills the lab machine in which a {@link StoreLoad} runs and
 * verifies the store.
 */
final class PowerCuts implements AutoCloseable {
    private static final int MOST_OPERATIONS = 20;

    private final PowerCutLab lab;
    private final Path directory;
    private final Random random;
    private final Ledger ledger = new Ledger();

    /** @param caseName the case that runs the workload */
    PowerCuts(String caseName, Path directory, Random random) throws IOException {
        this.directory = directory;
        this.random = random;
        lab = new PowerCutLab(caseName, directory);
    }

    Ledger ledger() {
        return ledger;
    }

    /** Runs one round and returns the problems found. */
    List<String> round() throws IOException {
        int enough = acknowledged() + 1 + random.nextInt(MOST_OPERATIONS);
        lab.cut(this::read, () -> acknowledged() >= enough);
        Path copy = Files.createDirectory(directory.resolve("copy"));
        Path work = Files.createDirectories(directory.resolve("work"));
        try {
            lab.copy("store", copy);
            return ledger.verify(copy.resolve("store"), work);
        } finally {
            FileTree.delete(copy);
        }
    }

    private void read(String line) {
        synchronized (ledger) {
            ledger.read(line);
        }
    }

    private int acknowledged() {
        synchronized (ledger) {
            return ledger.acknowledged();
        }
    }

    @Override
    public void close() throws IOException {
        lab.close();
    }
}
