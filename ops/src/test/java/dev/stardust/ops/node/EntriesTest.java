package dev.stardust.ops.node;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.chunk.file.SealedJson;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.ops.resource.Clusters;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class EntriesTest {
    private static final String VERSION_1 = "stardust-backup 1 crc32c=60758ee2 bytes=155\n"
            + "{\"cluster\":\"c\",\"revision\":7,\"made\":\"2026-12-25T00:00:00Z\",\"entries\":\"H4sIAAAAAAACA6tWysxNTE8t1k9UslLKz0lR0lEqyy3WL09NgvOLUgtyMpMTi/XT8/NSoaK1AOHwzhQ4AAAA\"}";

    @TempDir
    Path folder;

    private Entries read(String text) throws IOException {
        Path file = Files.writeString(folder.resolve("backup"), text);
        return Entries.of(SealedJson.read(file, Clusters.Backup.KIND, Clusters.Backup.VERSION, Clusters.Backup.class));
    }

    @Test
    void aBackupOfVersionOneIsReadAndADamagedOneRefused() throws IOException {
        Entries entries = read(VERSION_1);
        assertEquals(new Entries(Map.of("images/a", "old", "vms/web", "old", "replicas/gone", "old"), 7), entries);
        assertEquals(entries, Entries.of(entries.backup("c")));
        assertThrows(IOException.class, () -> read(VERSION_1.replace(":7,", ":8,")));
        assertThrows(ClusterException.class, () -> Entries.of(new Clusters.Backup("c", 7, "", new byte[] {1})));
    }

    @Test
    void vmsAndTheCopiesOfVolumesAreThoseOfTheLivingRegistry() throws IOException {
        Entries living = new Entries(Map.of("images/b", "new", "vms/web", "new", "replicas/db", "new"), 9);
        assertEquals(
                Map.of("images/a", "old", "vms/web", "new", "replicas/db", "new"),
                read(VERSION_1).withVmsOf(living).values());
    }
}
