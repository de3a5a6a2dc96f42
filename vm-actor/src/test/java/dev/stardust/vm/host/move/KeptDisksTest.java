package dev.stardust.vm.host.move;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.VolumeEntry;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class KeptDisksTest {
    private static final int MIB = 1 << 20;
    private static final long PLENTY = 1L << 40;

    @TempDir
    Path data;

    private KvState state = KvState.EMPTY;
    private int index;
    private KeptDisks kept;

    @BeforeEach
    void open() {
        kept = new KeptDisks(data, () -> ClusterState.of(state));
    }

    @AfterEach
    void close() {
        kept.close();
    }

    private void create(String volume) {
        index++;
        Op put = Kind.VOLUMES.put(volume, new VolumeEntry("host", 64).withNewId());
        state = state.apply(1, index, new Txn("txn-" + index, List.of(), List.of(put)))
                .state();
    }

    private Path keep(String volume, int bytes) throws IOException {
        create(volume);
        byte[] content = new byte[bytes];
        Arrays.fill(content, (byte) 1);
        Path delta = Files.write(data.resolve(volume), content);
        kept.keep(DiskName.ofVolume(volume), new DiskLayers(data.resolve("extents"), delta, 0, 0));
        return delta;
    }

    private boolean has(String volume) {
        return kept.find(DiskName.ofVolume(volume)).isPresent();
    }

    @Test
    void aCopyIsOfferedOnlyOnceItsDiskIsDeletedAndNeverToANamesake() throws IOException {
        Path delta = keep("data", MIB);
        assertFalse(has("data"));
        Files.delete(delta);
        Path copy = kept.find(DiskName.ofVolume("data")).orElseThrow();
        create("data");
        assertFalse(has("data"));
        kept.evict(PLENTY, Instant.now());
        assertFalse(Files.exists(copy));
    }

    @Test
    void copiesAreBoundedInTimeAndSpace() throws IOException {
        Files.delete(keep("tiny", MIB / 2));
        Files.delete(keep("old", 2 * MIB));
        Files.setLastModifiedTime(
                kept.find(DiskName.ofVolume("old")).orElseThrow(),
                FileTime.from(Instant.now().minusSeconds(60)));
        Files.delete(keep("new", 2 * MIB));
        kept.evict(12 * MIB, Instant.now());
        assertEquals(List.of(false, true, true), List.of(has("tiny"), has("old"), has("new")));
        kept.evict(11 * MIB, Instant.now());
        assertEquals(List.of(false, true), List.of(has("old"), has("new")));
        kept.evict(PLENTY, Instant.now().plus(Duration.ofHours(25)));
        assertFalse(has("new"));
    }
}
