package dev.stardust.vm.machine;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class KernelPanicTest {
    @TempDir
    Path dir;

    private Optional<String> in(String log) throws Exception {
        return KernelPanic.find(Files.writeString(dir.resolve("log"), log), 0);
    }

    @Test
    void findsLastPanicAtEndOfLog() throws Exception {
        String stack = "[    1.4]  panic+0x118/0x2f4\r\n".repeat(40);
        assertEquals(
                Optional.of("Attempted to kill init! exitcode=0x00000100"),
                in("[    1.4] Kernel panic - not syncing: Attempted to kill init! exitcode=0x00000100\r\n" + stack));
        assertEquals(
                Optional.of("System is deadlocked on memory; give the VM more memory"),
                in("[    1.4] Kernel panic - not syncing: System is deadlocked on memory\r\n" + stack));
        assertEquals(Optional.empty(), in("[    1.4] Kernel panic - not syncing: long ago\r\n" + "x\n".repeat(9000)));
        assertEquals(Optional.empty(), in(""));
        Path twice = Files.writeString(dir.resolve("twice"), "Kernel panic - not syncing: before\nup again\n");
        assertEquals(Optional.empty(), KernelPanic.find(twice, Files.size(twice) - 9));
        assertEquals(Optional.of("before"), KernelPanic.find(twice, 10_000));
        assertEquals(Optional.empty(), KernelPanic.find(dir.resolve("none"), 0));
    }
}
