package dev.stardust.chaos.store;

import dev.stardust.chaos.External;
import java.io.BufferedReader;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;

/**
 * Tests crash recovery of a chunk store. Each round kills a {@link StoreLoad} process with SIGKILL and verifies the
 * store.
 */
final class KillRounds {
    private static final int MOST_OPERATIONS = 40;
    private static final int LONGEST_DELAY_MS = 60;

    private final Path directory;
    private final Random random;
    private final Ledger ledger = new Ledger();

    /** @param directory an empty directory */
    KillRounds(Path directory, Random random) {
        this.directory = directory;
        this.random = random;
    }

    Ledger ledger() {
        return ledger;
    }

    /** Runs one round and returns the problems found. */
    List<String> round() throws IOException, InterruptedException {
        int enough = ledger.acknowledged() + 1 + random.nextInt(MOST_OPERATIONS);
        Process process = start();
        try (BufferedReader lines = process.inputReader(StandardCharsets.UTF_8)) {
            boolean killed = false;
            for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                ledger.read(line);
                if (!killed && ledger.acknowledged() >= enough) {
                    Thread.sleep(random.nextInt(LONGEST_DELAY_MS));
                    // Kill through the handle, so that the remaining output can still be read.
                    process.toHandle().destroyForcibly();
                    killed = true;
                }
            }
            if (!killed) {
                return List.of("the workload exited with code " + process.waitFor() + " before it was killed");
            }
        } finally {
            External.kill(process);
        }
        Path work = Files.createDirectories(directory.resolve("work"));
        return ledger.verify(directory.resolve("store"), work);
    }

    private Process start() throws IOException {
        List<String> command = new ArrayList<>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        ManagementFactory.getRuntimeMXBean().getInputArguments().stream()
                .filter(option -> option.startsWith("--add-opens"))
                .forEach(command::add);
        command.addAll(List.of(
                "-XX:TieredStopAtLevel=1",
                "-cp",
                System.getProperty("java.class.path"),
                StoreLoad.class.getName(),
                directory.resolve("store").toString()));
        return new ProcessBuilder(command)
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
    }
}
