package dev.stardust.vm.host.service;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.chunk.store.NativeFile;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.OpenFlags;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class DepartedRamTest {
    private static final int MIB = 1 << 20;
    private static final long PID = ProcessHandle.current().pid();

    @TempDir
    Path directory;

    @Test
    void copiesTheMemoryAfterItsOwnerHasClosedIt() throws IOException {
        byte[] content = new byte[6 * MIB];
        new Random(1).nextBytes(content);
        Arrays.fill(content, 0, MIB, (byte) 0);
        Arrays.fill(content, 2 * MIB + 4096, 3 * MIB + 4096, (byte) 0);
        int fd = Libc.memoryFile("guest", content.length);
        try (RandomAccessFile ram = new RandomAccessFile("/proc/self/fd/" + fd, "rw")) {
            ram.seek(MIB);
            ram.write(content, MIB, 5 * MIB);
        }
        Path copy = directory.resolve("copy");
        try (DepartedRam ram = DepartedRam.open(PID, fd, content.length);
                NativeFile target = NativeFile.create(copy)) {
            Libc.C.close(fd);
            ram.copyTo(target, () -> false);
            assertEquals(0, target.dataBytes());
            ram.copyTo(target, () -> true);
            assertEquals(4 * MIB, target.dataBytes());
        }
        assertArrayEquals(content, Files.readAllBytes(copy));
    }

    @Test
    void refusesAnyOtherFile() throws IOException {
        Path secret = Files.write(directory.resolve("secret"), new byte[4096]);
        for (int fd : new int[] {Libc.open(secret.toString(), OpenFlags.PATH), Libc.memoryFile("guest", 8192)}) {
            assertThrows(IOException.class, () -> DepartedRam.open(PID, fd, 4096));
            Libc.C.close(fd);
        }
    }
}
