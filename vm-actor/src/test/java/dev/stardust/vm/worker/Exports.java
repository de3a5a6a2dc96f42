package dev.stardust.vm.worker;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import dev.stardust.vm.disk.BaseExport;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.Callable;

/** Test helpers for exporting a machine's memory through its worker. */
final class Exports {
    private static final Duration LIMIT = Duration.ofMinutes(4);

    private Exports() {}

    /** Asserts that pre-copied memory equals a full copy of the paused guest. Leaves the guest paused. */
    static void assertRoundsMissNothing(RemoteMachine machine, Path folder, Callable<?> meanwhile) throws Exception {
        Path rounds = folder.resolve("rounds");
        Path atOnce = folder.resolve("at-once");
        ask(machine, BaseExport.AHEAD, rounds);
        byte[] early = Files.readAllBytes(rounds.resolve(BaseExport.MEMORY));
        meanwhile.call();
        machine.pause().toCompletableFuture().join();
        ask(machine, BaseExport.OP, rounds);
        ask(machine, BaseExport.OP, atOnce);
        ask(machine, BaseExport.DONE, atOnce);
        byte[] whole = Files.readAllBytes(atOnce.resolve(BaseExport.MEMORY));
        assertFalse(Arrays.equals(early, whole), "the guest wrote meanwhile");
        assertEquals(-1, Arrays.mismatch(whole, Files.readAllBytes(rounds.resolve(BaseExport.MEMORY))));
    }

    private static void ask(RemoteMachine machine, String op, Path folder) {
        machine.request(op, Map.of("folder", folder.toString()), LIMIT)
                .toCompletableFuture()
                .join();
    }
}
