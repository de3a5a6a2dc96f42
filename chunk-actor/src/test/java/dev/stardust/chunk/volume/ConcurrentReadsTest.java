package dev.stardust.chunk.volume;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.crypto.Keyring;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.tier.memory.MemoryTierReader;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.BrokenBarrierException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import jnr.constants.platform.OpenFlags;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks that the layers of a disk neither serialize reads nor change under them. */
class ConcurrentReadsTest {
    private static final int READERS = 16;
    private static final int STRIDE = 256 << 10;

    @TempDir
    Path dir;

    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final NativeBuffer target = new NativeBuffer(1);
    private final CyclicBarrier together = new CyclicBarrier(READERS);

    @AfterEach
    void stop() {
        threads.shutdownNow();
        Keyring.remove(dir);
    }

    private void awaitAllReaders() throws IOException {
        try {
            together.await(60, TimeUnit.SECONDS);
        } catch (InterruptedException | BrokenBarrierException | TimeoutException e) {
            throw new IOException("the reads did not run concurrently", e);
        }
    }

    /** Holds the lock that a write or a flush holds. */
    private void readTogether(Volume volume, byte[] expected) throws Exception {
        List<Future<byte[]>> reads = new ArrayList<>();
        synchronized (volume) {
            for (int i = 0; i < READERS; i++) {
                int offset = i * STRIDE;
                reads.add(threads.submit(() -> Disks.read(volume, offset, 1)));
            }
            for (int i = 0; i < READERS; i++) {
                assertEquals(expected[i * STRIDE], reads.get(i).get(90, TimeUnit.SECONDS)[0]);
            }
        }
    }

    @Test
    void originIsReportedDuringAFlush() throws Exception {
        try (DedupDisk files = new DedupDisk(dir)) {
            MachineDisk disk = files.disk;
            DiskOrigin origin = new DiskOrigin(disk);
            synchronized (disk) {
                assertEquals(origin.map(), threads.submit(origin::map).get(30, TimeUnit.SECONDS));
            }
        }
    }

    @Test
    void slowLoadDoesNotBlockEviction() throws Exception {
        CountDownLatch loading = new CountDownLatch(1);
        Semaphore finish = new Semaphore(0);
        ChunkCache cache = new ChunkCache((extent, address) -> {
            if (extent == 0) {
                loading.countDown();
                finish.acquireUninterruptibly();
            }
        });
        Future<Boolean> slow = threads.submit(() -> cache.copy(0, 0, target.address(), 1));
        try {
            assertTrue(loading.await(30, TimeUnit.SECONDS));
            for (int i = 1; i <= ChunkCache.SLOTS; i++) {
                int extent = i;
                assertTrue(threads.submit(() -> cache.copy(extent, 0, target.address(), 1))
                        .get(30, TimeUnit.SECONDS));
            }
        } finally {
            finish.release();
        }
        assertTrue(slow.get());
    }

    @Test
    void chunksAreLoadedConcurrentlyThroughAllLayers() throws Exception {
        try (DedupDisk files = new DedupDisk(dir)) {
            files.disk.freeze();
            ManifestVolume chunks =
                    ManifestVolume.of(files.manifest(files.files().extents()), (id, length, address) -> {
                        awaitAllReaders();
                        files.store.read(id, length, address);
                    });
            try (MachineDisk disk = MachineDisk.open(
                    files.files(),
                    map -> new TieredVolume(map, chunks, new MemoryTierReader(null), (extent, tier, ns) -> {}),
                    MachineDisk.Use.FROZEN)) {
                readTogether(disk, files.image);
            }
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void writtenBlocksAreReadConcurrently(boolean encrypted) throws Exception {
        if (encrypted) {
            Keyring.add(dir, DataKey.generate());
        }
        byte[] model = new byte[READERS * STRIDE];
        Thread test = Thread.currentThread();
        DeltaFile.Opener opener = path -> new NativeFile(path, OpenFlags.O_RDWR.intValue()) {
            @Override
            public void read(long position, long address, long length) throws IOException {
                super.read(position, address, length);
                if (!Thread.currentThread().equals(test)) {
                    awaitAllReaders();
                }
            }
        };
        try (DeltaVolume delta =
                DeltaVolume.open(dir.resolve("delta"), Disks.ofBytes(model.clone()), Disks.BASE_ID, opener)) {
            for (int i = 0; i < READERS; i++) {
                model[i * STRIDE] = (byte) (i + 1);
                Disks.write(delta, (long) i * STRIDE, new byte[] {model[i * STRIDE]});
            }
            readTogether(delta, model);
        }
    }

    @Test
    void readsStayCorrectWhileTheirBlocksMoveBetweenLayers() throws Exception {
        try (DedupDisk files = new DedupDisk(dir)) {
            byte[] data = Disks.random(1, 2 * DedupDisk.MIB);
            Disks.write(files.disk, 0, data);
            AtomicBoolean done = new AtomicBoolean();
            Future<?> reader = threads.submit(() -> {
                for (int at = 0; !done.get(); at = (at + STRIDE) % data.length) {
                    assertArrayEquals(Arrays.copyOfRange(data, at, at + STRIDE), Disks.read(files.disk, at, STRIDE));
                }
                return null;
            });
            try {
                assertTrue(files.deduplicate());
                int layer = files.disk.freeze();
                Disks.write(files.disk, 0, data);
                files.disk.thaw(layer);
                files.disk.rebase(files.snapshot());
            } finally {
                done.set(true);
            }
            reader.get();
        }
    }
}
