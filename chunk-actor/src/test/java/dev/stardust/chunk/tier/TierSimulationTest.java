package dev.stardust.chunk.tier;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.store.Marking;
import dev.stardust.chunk.store.Pace;
import dev.stardust.chunk.store.SegmentReader;
import dev.stardust.chunk.store.TierLevel;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.ManifestVolume;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the real store and balancer through random writes, reads, uploads, collections, encryption and power cuts. */
class TierSimulationTest {
    private static final int SEEDS = 6;

    @TempDir
    Path directory;

    @Test
    void noMoveLosesAChunkOrMisleadsAReader() throws IOException {
        Set<TierLevel> reached = new HashSet<>();
        int crashes = 0;
        for (int seed = 0; seed < SEEDS; seed++) {
            try (TieredHost host = new TieredHost(Files.createDirectory(directory.resolve("seed-" + seed)))) {
                Run run = new Run(host, new Random(seed));
                assertDoesNotThrow(run::run, "seed " + seed);
                crashes += run.crashes;
                reached.addAll(host.tiersOf(host.written.keySet()));
            }
        }
        assertEquals(Set.of(TierLevel.L2, TierLevel.L3, TierLevel.L4), reached);
        assertTrue(crashes > SEEDS, crashes + " crashes");
    }

    private static final class Run {
        private final TieredHost host;
        private final Random random;
        private Optional<DataKey> key = Optional.empty();
        private List<ChunkId> disk;
        private int crashes;

        Run(TieredHost host, Random random) {
            this.host = host;
            this.random = random;
        }

        void run() throws IOException {
            host.start(30, 40);
            disk = host.write(20);
            ExtentMap map = ExtentMap.open(host.link("disk", disk));
            try (SegmentReader worker = new SegmentReader(host.segments, host.store.uuid(), () -> key)) {
                for (int step = 0; step < 50; step++) {
                    if (random.nextInt(3) == 0) {
                        host.disks.crashAfter(random.nextInt(40));
                    }
                    try {
                        act(step);
                        host.passAfter(random.nextInt(400));
                    } catch (IOException e) {
                        assertTrue(host.disks.hasCrashed(), e.toString());
                    }
                    checkReader(map, worker); // A worker outlives its node.
                    if (host.disks.hasCrashed()) {
                        restart();
                    }
                    for (Map.Entry<ChunkId, byte[]> chunk : host.written.entrySet()) {
                        assertArrayEquals(
                                chunk.getValue(),
                                host.store.get(chunk.getKey()).orElse(host.uploaded.get(chunk.getKey())));
                    }
                }
            }
            restart();
            host.passAfter(1);
            assertEquals(0, host.store.plainBytes());
            assertEquals(
                    List.of(),
                    host.store.scrubber(new Pace(0)).scrubFrom(0, segment -> {}).damages());
        }

        private void restart() throws IOException {
            crashes++;
            host.close();
            host.disks.restart(random);
            host.start(30, 40);
            if (key.isPresent()) {
                host.store.encryptWith(key.get());
            }
            host.link("disk", disk);
        }

        private void act(int step) throws IOException {
            if (step == 25) {
                key = Optional.of(DataKey.generate());
                host.store.encryptWith(key.get());
            }
            List<ChunkId> some = host.written.keySet().stream()
                    .filter(id -> random.nextInt(5) == 0)
                    .toList();
            switch (random.nextInt(7)) {
                case 0, 1 -> host.write(1 + random.nextInt(6));
                case 2 -> some.forEach(host.balancer::onRead);
                case 3 -> some.forEach(id -> host.uploaded.put(id, host.written.get(id)));
                case 4 -> host.remoteDown = random.nextInt(3) == 0;
                case 5 -> {
                    var unused = host.bring(
                            some.stream().filter(host.uploaded::containsKey).toList());
                    host.maps.redirect(Set.copyOf(some));
                }
                default -> {
                    some.stream().filter(id -> !disk.contains(id)).forEach(host.written::remove);
                    Marking marking = host.store.collector().mark();
                    host.written.keySet().forEach(marking::keep);
                    host.passAfter(300);
                    marking.free();
                }
            }
        }

        private void checkReader(ExtentMap map, SegmentReader worker) throws IOException {
            try (ManifestVolume volume = ManifestVolume.of(map, worker, awaited -> {})) {
                for (int i = 0; i < disk.size(); i++) {
                    assertArrayEquals(
                            host.written.get(disk.get(i)),
                            map.isHere(i) ? TieredHost.read(volume, i) : host.uploaded.get(disk.get(i)));
                }
            }
        }
    }
}
