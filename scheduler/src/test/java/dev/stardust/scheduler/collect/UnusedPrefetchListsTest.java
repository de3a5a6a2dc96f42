package dev.stardust.scheduler.collect;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.vm.state.ImageBoot;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.Kind;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class UnusedPrefetchListsTest {
    private KvState state = KvState.EMPTY;

    private void write(Op op) {
        state = state.apply(1, state.index() + 1, new Txn("t" + state.index(), List.of(), List.of(op)))
                .state();
    }

    @Test
    void listsOfAnImageAndItsRootDiskLastAsLongAsTheImage(@TempDir Path directory) throws IOException {
        try (ChunkStore store = ChunkStore.open(directory)) {
            String disk = blank(store, 1 << 20);
            ImageEntry image = new ImageEntry(
                    disk,
                    1 << 20,
                    "",
                    new ImageBoot(null, null, ImageBoot.WHOLE_DISK, "ext4", ImageBoot.AGENT, "", null));
            String rootDisk = image.defaultRootDisk((manifest, bytes) -> blank(store, bytes));
            write(Kind.IMAGES.put("app", image));
            write(Kind.FIRST_READS.put(disk, "1".repeat(64)));
            write(Kind.FIRST_READS.put(rootDisk, "1".repeat(64)));
            assertEquals(List.of(), UnusedPrefetchLists.deletions(state, store));

            write(Kind.IMAGES.put("app", new ImageEntry(blank(store, 2 << 20), 2 << 20, "", null)));
            assertEquals(
                    Set.of(Kind.FIRST_READS.delete(disk), Kind.FIRST_READS.delete(rootDisk)),
                    Set.copyOf(UnusedPrefetchLists.deletions(state, store)));
        }
    }

    private static String blank(ChunkStore store, long sizeBytes) {
        return assertDoesNotThrow(
                        () -> ManifestStore.write(Manifest.builder(sizeBytes).build(), store))
                .hex();
    }
}
