package dev.stardust.vm.storage.mirror;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.vm.storage.mirror.core.CopyRecord;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CopyRecordsTest {
    private static final CopyRecord RECORD =
            new CopyRecord("0123456789abcdef".repeat(2), "data", 9, 7, CopyRecord.Content.CONSISTENT);

    @Test
    void aRecordKeepsItsFormAndADamagedOneIsLost(@TempDir Path directory) throws IOException {
        byte[] golden;
        try (InputStream in = getClass().getResourceAsStream("/golden/mirror-v1/record.json")) {
            golden = in.readAllBytes();
        }
        Path file = directory.resolve(RECORD.id() + ".json");

        new CopyRecords(directory).store(RECORD);

        assertArrayEquals(golden, Files.readAllBytes(file));
        assertEquals(List.of(RECORD), new CopyRecords(directory).of("data"));
        golden[golden.length - 4] ^= 1;
        Files.write(file, golden);
        assertEquals(List.of(), new CopyRecords(directory).of("data"));
    }
}
