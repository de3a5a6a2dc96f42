package dev.stardust.vm.worker.client;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.lazy.LazyDisks;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.Devices;
import dev.stardust.vm.worker.protocol.DiskFiles;
import dev.stardust.vm.worker.protocol.MachineInfo;
import dev.stardust.vm.worker.protocol.TestWorkerJvm;
import dev.stardust.vm.worker.server.FakeWorkerMain;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DiskOwnersTest {
    private static final int LIMIT_S = 60;

    @TempDir
    Path data;

    private final BlockingQueue<String> accepted = new LinkedBlockingQueue<>();
    private ChunkStore store;
    private LazyDisks arrivals;
    private DiskOwners owners;
    private Workers workers;

    @BeforeEach
    void open() throws IOException {
        store = ChunkStore.open(data.resolve("segments"));
        arrivals = new LazyDisks(store, store, 0);
        owners = new DiskOwners(arrivals);
        WorkerSettings settings = WorkerSettings.of(
                data.resolve("workers"),
                "node-1",
                "cluster-1",
                TestWorkerJvm.classPath(),
                FakeWorkerMain.class.getName(),
                TestWorkerJvm.options());
        workers = await(Workers.open(settings, new WorkersListener() {
            @Override
            public void machineChanged(MachineInfo machine) {}

            @Override
            public void machineLost(MachineInfo machine) {}
        }));
        owners.watch(workers);
    }

    @AfterEach
    void close() throws IOException {
        await(workers.shutdown(true));
        workers.close();
        owners.close();
        arrivals.close();
        store.close();
    }

    @Test
    void acceptsOnlyEventsAboutTheDisksThatTheNodeGaveToTheWorker() throws Exception {
        Path volume = Files.createDirectories(data.resolve("volumes/v")).resolve("extents");
        String worker = create("a", List.of(new DiskFiles(volume.toString(), null, "v", true, null)));
        create("b", List.of());
        ChunkId own = link(data.resolve("vms/a/disk-0.extents"), "own");
        ChunkId ofVolume = link(volume, "volume");
        ChunkId foreign = link(data.resolve("vms/b/disk-0.extents"), "foreign");
        // A worker can write such a file itself.
        ExtentMap.write(data.resolve("vms/a/disk-1.extents"), ManifestStore.read(foreign, store), foreign, store);

        owners.ifOwner(worker, foreign, () -> accepted.add("foreign"));
        owners.ifOwner("w-unknown", own, () -> accepted.add("unknown"));
        owners.ifOwner(worker, own, () -> accepted.add("own"));
        assertEquals("own", accepted.poll(LIMIT_S, TimeUnit.SECONDS));
        owners.ifOwner(worker, ofVolume, () -> accepted.add("volume"));
        assertEquals("volume", accepted.poll(LIMIT_S, TimeUnit.SECONDS));

        // The node has grown the disk onto that manifest.
        arrivals.add(data.resolve("vms/a/disk-1.extents"), foreign);
        owners.ifOwner(worker, foreign, () -> accepted.add("grown"));
        assertEquals("grown", accepted.poll(LIMIT_S, TimeUnit.SECONDS));
    }

    private ChunkId link(Path extents, String content) throws IOException {
        Path image = Files.writeString(data.resolve(content), content.repeat(4096));
        var imported = new ImageImporter(store).importImage(image, Progress.NONE);
        arrivals.maps().link(extents, imported.manifest(), imported.root());
        return imported.root();
    }

    private String create(String vm, List<DiskFiles> disks) {
        String log = data.resolve("vms").resolve(vm).resolve("serial.log").toString();
        return await(workers.create(
                        CreateMachine.builder()
                                .vm(vm)
                                .epoch(1)
                                .memoryMib(8)
                                .cpus(Cpus.ONE)
                                .serialLog(log)
                                .disks(disks)
                                .devices(Devices.NONE)
                                .tag("")
                                .build(),
                        true))
                .workerId();
    }

    private static <T> T await(CompletionStage<T> stage) {
        return stage.toCompletableFuture().orTimeout(LIMIT_S, TimeUnit.SECONDS).join();
    }
}
