package dev.stardust.vm.worker.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.worker.protocol.BaseExport;
import dev.stardust.vm.worker.qemu.KernelWrites;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.BitSet;
import java.util.Map;
import java.util.concurrent.Callable;

/** Test helpers for exporting a machine's memory through its worker. */
public final class Exports {
    private static final Duration LIMIT = Duration.ofMinutes(4);

    private Exports() {}

    /** Asserts that pre-copied memory equals a full copy of the paused guest. Leaves the guest paused. */
    public static void assertRoundsMissNothing(RemoteMachine machine, Path directory, Callable<?> meanwhile)
            throws Exception {
        Path rounds = directory.resolve("rounds");
        Path atOnce = directory.resolve("at-once");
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
        assertIncrementMissesNothing(machine, directory, whole, meanwhile);
    }

    /** Asserts that an incremental export and its parent equal a full copy. The guest is paused before and after. */
    private static void assertIncrementMissesNothing(
            RemoteMachine machine, Path directory, byte[] parent, Callable<?> meanwhile) throws Exception {
        Path increment = directory.resolve("increment");
        Path atOnce = directory.resolve("at-once");
        ask(machine, BaseExport.STORED, directory);
        machine.resume().toCompletableFuture().join();
        meanwhile.call();
        ask(machine, BaseExport.AHEAD, increment);
        machine.pause().toCompletableFuture().join();
        ask(machine, BaseExport.OP, increment);
        ask(machine, BaseExport.OP, atOnce);
        ask(machine, BaseExport.DONE, atOnce);
        assertTrue(Files.exists(increment.resolve(BaseExport.WINDOWS)) || !KernelWrites.areTold());
        assertEquals(
                -1, Arrays.mismatch(Files.readAllBytes(atOnce.resolve(BaseExport.MEMORY)), read(increment, parent)));
    }

    /** Returns the memory of an export, which may be an increment to {@code parent}. */
    public static byte[] read(Path directory, byte[] parent) throws IOException {
        byte[] exported = Files.readAllBytes(directory.resolve(BaseExport.MEMORY));
        if (!Files.exists(directory.resolve(BaseExport.WINDOWS))) {
            return exported;
        }
        byte[] all = parent.clone();
        BitSet.valueOf(Files.readAllBytes(directory.resolve(BaseExport.WINDOWS))).stream()
                .forEach(window -> System.arraycopy(exported, window << 16, all, window << 16, 1 << 16));
        BitSet.valueOf(Files.readAllBytes(directory.resolve(BaseExport.PAGES))).stream()
                .forEach(page -> System.arraycopy(exported, page << 12, all, page << 12, 1 << 12));
        return all;
    }

    private static void ask(RemoteMachine machine, String op, Path directory) {
        machine.request(
                        op,
                        Map.of(
                                "folder",
                                directory.toString(),
                                BaseExport.ID,
                                "id",
                                BaseExport.PARENT,
                                "parent",
                                BaseExport.MAX_PAGES,
                                "1000000"),
                        LIMIT)
                .toCompletableFuture()
                .join();
    }
}
