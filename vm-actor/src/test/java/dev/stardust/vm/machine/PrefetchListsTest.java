package dev.stardust.vm.machine;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.cluster.kv.Entry;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ForkJoinPool;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(30)
class PrefetchListsTest {
    private static final ChunkId ROOT = new ChunkId(1, 2, 3, 4);

    private volatile KvState state = KvState.EMPTY;

    /** A single-node cluster state with only the methods that this test needs. */
    private final KvStore kvStore = (KvStore)
            Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {KvStore.class}, (proxy, call, of) -> {
                if (call.getName().equals("now")) {
                    return state;
                }
                state = state.apply(1, state.index() + 1, (Txn) of[0]).state();
                return new CompletableFuture<>();
            });

    private Optional<Entry> kept() {
        return state.get("first-reads/" + ROOT);
    }

    @Test
    void recordsReadsOfFirstStartInOrder(@TempDir Path directory) throws Exception {
        try (ChunkStore store = ChunkStore.open(directory)) {
            PrefetchLists reads = new PrefetchLists(kvStore, () -> store, null, 300, ForkJoinPool.commonPool());
            reads.read(ROOT, new int[] {1});
            reads.starts(ROOT);
            reads.read(ROOT, new int[] {70_000, 3});
            reads.read(ROOT, new int[] {3, 5});
            eventually(() -> assertFalse(kept().isEmpty()));
            assertArrayEquals(new int[] {70_000, 3, 5}, list(store));
        }
    }

    @Test
    void prefetchesRecordedReadsWhenVmIsPlaced(@TempDir Path directory) throws Exception {
        try (ChunkStore store = ChunkStore.open(directory.resolve("store"))) {
            byte[] bytes = new byte[1 << 20];
            new Random(1).nextBytes(bytes);
            ImportResult image =
                    new ImageImporter(store).importImage(Files.write(directory.resolve("image"), bytes), Progress.NONE);
            CompletableFuture<Object> brought = new CompletableFuture<>();
            ChunkTier ring = (ChunkTier) Proxy.newProxyInstance(
                    getClass().getClassLoader(), new Class<?>[] {ChunkTier.class}, (proxy, call, of) -> {
                        if (call.getName().equals("bring")) {
                            brought.complete(of[0]);
                        }
                        return call.invoke(store, of);
                    });
            PrefetchLists reads = new PrefetchLists(kvStore, () -> ring, null, 300, ForkJoinPool.commonPool());
            reads.starts(image.root());
            reads.read(image.root(), new int[] {9, 70_000, 2});
            eventually(
                    () -> assertFalse(state.get("first-reads/" + image.root()).isEmpty()));
            List<ResolvedSpec.Disk> disks =
                    List.of(new ResolvedSpec.Disk(image.root().hex(), false, DiskLimit.NONE));
            reads.prefetch(ResolvedSpec.builder()
                    .name("vm")
                    .memoryMib(64)
                    .cpus(Cpus.ONE)
                    .boot(Boot.TEST_GUEST)
                    .disks(disks)
                    .networks(List.of())
                    .extras(MachineOptions.NONE)
                    .hypervisor(Hypervisor.AUTO)
                    .build());
            assertEquals(List.of(image.manifest().id(9), image.manifest().id(2)), brought.get());
        }
    }

    private int[] list(ChunkStore store) throws IOException {
        byte[] bytes = store.fetch(ChunkId.ofHex(kept().orElseThrow().value()));
        int[] extents = new int[bytes.length / Integer.BYTES];
        ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN).asIntBuffer().get(extents);
        return extents;
    }
}
