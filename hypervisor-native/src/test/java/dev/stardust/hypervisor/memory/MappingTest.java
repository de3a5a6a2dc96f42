package dev.stardust.hypervisor.memory;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.libc.Libc;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MappingTest {
    @Test
    void fileNamesCannotForgeSizes() throws IOException {
        for (String name : List.of("/a\rRss:x", "/a\rVmFlags:\r1-2 /b\rRss: 9 kB", "/\u00ff\u0085")) {
            assertEquals(List.of(new Mapping(0x1000, name, 4096, 0, 0, 0, true)), parse(entry("r--s", name)));
        }
    }

    @Test
    void fileOfAnImageIsNotGuestRam() throws IOException {
        String name = "/memfd:" + GuestMemory.FILE_NAME + " (deleted)";
        assertTrue(parse(entry("rw-s", name)).get(0).isGuestFile());
        assertFalse(parse(entry("r--s", name)).get(0).isGuestFile());
    }

    @Test
    void scanReachesTheRamAfterFullDaxWindows() throws IOException {
        List<Mapping> all = parse(entry("r--s", "/a").repeat(55_000) + entry("rw-s", "/ram"));
        assertEquals("/ram", all.get(all.size() - 1).name());
    }

    @Test
    void searchForRamSkipsReadOnlyFilesAndForgedLines(@TempDir Path directory) throws IOException {
        long pid = ProcessHandle.current().pid();
        Path file = Files.write(directory.toRealPath().resolve("a\r1-2 rw-s 0 forged"), new byte[1]);
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
            ByteBuffer readOnly = channel.map(FileChannel.MapMode.READ_ONLY, 0, 1);
            assertThrows(IOException.class, () -> ForeignPages.find(pid, "forged"));
            assertThrows(IOException.class, () -> ForeignPages.find(pid, file.toString()));
            ByteBuffer ram = channel.map(FileChannel.MapMode.PRIVATE, 0, 1);
            try {
                assertEquals(Libc.address(ram), ForeignPages.find(pid, file.toString()));
            } finally {
                Reference.reachabilityFence(List.of(readOnly, ram));
            }
        }
    }

    private static String entry(String permissions, String name) {
        return "1000-2000 " + permissions + " 00000000 07:00 5    " + name + "\nRss:    4 kB\nVmFlags: rd\n";
    }

    private static List<Mapping> parse(String smaps) throws IOException {
        return Mapping.parse(new MapsReader(new ByteArrayInputStream(smaps.getBytes(StandardCharsets.ISO_8859_1))));
    }
}
