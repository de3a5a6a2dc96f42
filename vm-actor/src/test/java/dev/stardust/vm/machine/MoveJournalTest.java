package dev.stardust.vm.machine;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.vm.worker.protocol.MoveOps;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MoveJournalTest {
    private static final String GOLDEN =
            """
{"machine": {"vm": "a", "epoch": 3, "memoryMib": 64, "cpus": {"count": 1}, "serialLog": "/log"},
 "source": "q-1", "target": "strict-2", "bootId": "boot"}
""";

    @TempDir
    Path data;

    @Test
    void readsVersionOne() throws IOException {
        MoveJournal journal = MoveJournal.of(data, "a");
        SealedJson.write(
                Files.createDirectories(data.resolve("records/a/move")).resolve("move.json"),
                "worker-move",
                1,
                new ObjectMapper().readTree(GOLDEN));
        MoveJournal.Entry entry = journal.read();
        assertEquals(new MoveJournal.Entry(entry.machine(), "q-1", "strict-2", "boot"), entry);
        assertEquals(3, entry.machine().epoch());
    }

    @Test
    void doesNotFollowALinkFromTheWorker() throws IOException {
        MoveJournal journal = MoveJournal.of(data, "a");
        journal.write(null, "q-1", "strict-2");
        Path other =
                Files.createFile(Files.createDirectory(data.resolve("other")).resolve(MoveOps.STATE));
        Path link = Files.createSymbolicLink(data.resolve("written"), other.getParent());

        assertThrows(IOException.class, () -> journal.commit(link));
        journal.delete();
        assertTrue(Files.exists(other));
    }
}
