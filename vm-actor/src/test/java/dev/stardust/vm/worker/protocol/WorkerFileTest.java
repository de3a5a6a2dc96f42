package dev.stardust.vm.worker.protocol;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.platform.ProcessId;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class WorkerFileTest {
    private static final String GOLDEN =
            "worker 1 crc32c=d6bd0fbd bytes=50\n" + "{\"id\":\"w-1\",\"pid\":42,\"startTicks\":99,\"protocol\":1}";

    @TempDir
    Path directory;

    @Test
    void isWrittenAsDocumentedAndReadBack() throws IOException {
        WorkerFile file = new WorkerFile("w-1", 42, 99, 1);
        file.write(directory);
        assertEquals(GOLDEN, Files.readString(directory.resolve("worker.json")));
        assertEquals(file, WorkerFile.read(directory));
    }

    @Test
    void everyDamagedByteIsRefused() throws IOException {
        byte[] good = GOLDEN.getBytes(StandardCharsets.UTF_8);
        for (int i = 0; i < good.length; i++) {
            byte[] bad = good.clone();
            bad[i] ^= 1;
            Files.write(directory.resolve("worker.json"), bad);
            assertThrows(IOException.class, () -> WorkerFile.read(directory), "byte " + i);
        }
    }

    @Test
    void errorNamesTheNewerVersion() throws IOException {
        Files.writeString(directory.resolve("worker.json"), GOLDEN.replace("worker 1", "worker 2"));
        String message = assertThrows(IOException.class, () -> WorkerFile.read(directory))
                .getMessage();
        assertTrue(message.contains("version 2"), message);
    }

    @Test
    void detectsPidReuse() throws Exception {
        assertTrue(ProcessId.self().isAlive());
        assertFalse(new ProcessId(ProcessId.self().pid(), 1).isAlive());
        Process child = new ProcessBuilder("sleep", "1000").start();
        ProcessId id = ProcessId.of(child.pid()).orElseThrow();
        assertTrue(id.isAlive());
        id.kill();
        child.waitFor();
        assertFalse(id.isAlive());
    }
}
