package dev.stardust.vm.worker.protocol;

import static dev.stardust.testing.Eventually.await;
import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.BooleanNode;
import com.fasterxml.jackson.databind.node.TextNode;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.manifest.StreamData;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.FileOpener;
import dev.stardust.chunk.store.Root;
import dev.stardust.chunk.store.TierLevel;
import dev.stardust.chunk.store.TierReads;
import dev.stardust.chunk.tier.memory.MemoryTier;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.LazyMap;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.hypervisor.machine.DeviceReport;
import dev.stardust.hypervisor.machine.KvmMachine;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.device.Nic;
import dev.stardust.vm.spec.driver.DaxWindow;
import dev.stardust.vm.spec.network.LinkLocal;
import dev.stardust.vm.worker.client.Exports;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.client.WorkerSettings;
import dev.stardust.vm.worker.client.Workers;
import dev.stardust.vm.worker.client.WorkersListener;
import dev.stardust.vm.worker.disk.DiskImages;
import dev.stardust.vm.worker.disk.DiskOpener;
import dev.stardust.vm.worker.disk.VolumeBlockBackend;
import dev.stardust.vm.worker.server.KvmWorkerMain;
import dev.stardust.vm.worker.server.WorkerRuntime;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Real guests on KVM in real worker processes, which are confined. Tests share a worker, because a worker and its first
 * guest take minutes to start in a lab on a busy host.
 */
@Tag("kvm")
class KvmWorkerTest {
    private static final long LIMIT_S = 240;

    /** In a lab, a new worker and its first guest need about 45 s of CPU time. */
    private static final Duration START_LIMIT = Duration.ofMinutes(10);

    /** The vCPU and the devices constantly wait for each other: 8 s on an idle host, over a minute on a busy one. */
    private static final long ATTACK_LIMIT_S = 300;

    private static final BlockingQueue<MachineInfo> CHANGED = new LinkedBlockingQueue<>();
    private static final BlockingQueue<MachineInfo> LOST = new LinkedBlockingQueue<>();
    private static final BlockingQueue<JsonNode> MISSES = new LinkedBlockingQueue<>();
    private static final BlockingQueue<JsonNode> DAMAGED = new LinkedBlockingQueue<>();
    private static final BlockingQueue<DeviceFault> FAULTS = new LinkedBlockingQueue<>();

    @TempDir
    static Path data;

    private static Path memory;
    private static Path kernel;
    private static Workers workers;

    @BeforeAll
    static void open() throws Exception {
        memory = Files.createTempDirectory(Path.of("/dev/shm"), "stardust-test-");
        Files.createSymbolicLink(data.resolve(WorkerRuntime.SHARED), memory);
        kernel = data.resolve("guest.elf");
        try (InputStream guest =
                KvmMachine.class.getResourceAsStream("/dev/stardust/hypervisor/guest/test-guest.elf")) {
            Files.copy(guest, kernel);
        }
        workers = openWorkers();
        // No test must pay for the start: a creation that outlasts its test also takes the VM's name from the next
        // tests.
        await(createInNewWorker(spec("first", kernel, "hb_ms=100"), false).resume());
        eventually(START_LIMIT, "the first guest runs", () -> beats("first") > 0);
        destroyAllMachines();
    }

    private static RemoteMachine createInNewWorker(CreateMachine spec, boolean strict) throws Exception {
        return await(START_LIMIT, workers.create(spec, strict));
    }

    @AfterEach
    void cleanUp() throws Exception {
        destroyAllMachines();
    }

    private static void destroyAllMachines() throws Exception {
        for (String vm : workers.vms()) {
            await(workers.machine(vm).orElseThrow().destroy());
        }
        // Keep the directories: a worker may use only those that existed when it started.
        try (Stream<Path> files = Files.walk(data.resolve("vms"))) {
            for (Path file : files.filter(Files::isRegularFile).toList()) {
                Files.delete(file);
            }
        }
        for (BlockingQueue<?> told : List.of(CHANGED, LOST, MISSES, DAMAGED, FAULTS)) {
            told.clear();
        }
    }

    @AfterAll
    static void endAllWorkers() throws Exception {
        await(workers.shutdown(true));
        workers.close();
        Files.delete(memory);
    }

    @Test
    void guestRunsPausesResumesAndIsDestroyed() throws Exception {
        RemoteMachine machine = await(workers.create(spec("a", kernel, "hb_ms=100"), false));
        assertEquals(Phase.CREATED, await(machine.status()).phase());
        await(machine.resume());
        beatsAfter("a", 2);
        assertEquals(1, vcpuThreads(machine.workerPid(), "a"));

        Exports.assertRoundsMissNothing(machine, directory("a"), () -> {
            beatsAfter("a", beats("a") + 2);
            return null;
        });
        long beats = beats("a");
        MachineState state = await(machine.saveState());
        assertTrue(state.bytes().length > 0);
        assertEquals(beats, beats("a"));
        RemoteMachine copy = await(workers.create(spec("copy", null, "hb_ms=100"), false));
        await(copy.restoreState(state));
        MachineException damaged = assertThrows(
                MachineException.class, () -> await(copy.restoreState(new MachineState(new byte[] {1, 2, 3}))));
        assertTrue(damaged.getMessage().contains("copy"), damaged.getMessage());

        await(machine.resume());
        beatsAfter("a", beats + 2);
        assertTrue(serial("a").contains("errors=0"), serial("a"));
        await(machine.destroy());
        eventually("the vCPU's thread is gone", () -> vcpuThreads(copy.workerPid(), "a") == 0);
        assertTrue(workers.machine("a").isEmpty());
    }

    @Test
    void windowMapsTheLargestFilesOfAMountedLayer(@TempDir Path scratch) throws Exception {
        Path file = Files.createDirectories(DataLayout.layerFiles(data)).resolve("one.layer");
        try (LoopLayer layer = LoopLayer.attach(file, scratch)) {
            byte[] content = Files.readAllBytes(file);
            DaxWindow.Part part = new DaxWindow.Part(1 << 16, content.length, file.toString());
            CreateMachine spec = spec("a", kernel, "hb_ms=100").toBuilder()
                    .window(new DaxWindow(1L << 32, 2 << 20, List.of(part), null))
                    .build();
            RemoteMachine machine = await(workers.start(spec, false));
            Path socket = directory("a").resolve(DaxWindow.SOCKET);
            eventually(
                    "the window accepts files",
                    () -> Files.exists(socket)
                            && layer.share(socket, 2, scratch).isEmpty());

            Path maps = Path.of("/proc/" + machine.workerPid() + "/maps");
            assertEquals(
                    List.of("large", "medium"),
                    Files.readAllLines(maps).stream()
                            .filter(line -> line.matches(".* /(large|medium|small).*"))
                            .map(line -> line.replaceAll(".* /|-link", ""))
                            .sorted()
                            .toList());
            String first = Files.readAllLines(maps).stream()
                    .filter(line -> line.endsWith(file.toString()))
                    .findFirst()
                    .orElseThrow();
            try (RandomAccessFile worker =
                    new RandomAccessFile(maps.resolveSibling("mem").toFile(), "r")) {
                byte[] shown = new byte[content.length];
                worker.seek(Long.parseLong(first.substring(0, first.indexOf('-')), 16));
                worker.readFully(shown);
                assertArrayEquals(content, shown);
            }
            beatsAfter("a", beats("a") + 2);
            await(machine.destroy());
            assertFalse(Files.readString(maps).contains(" /large"), "the destroyed VM still maps the layer");
        }
    }

    @Test
    void aGuestReadsItsWholeDiskAndKeepsWhatItWrites() throws Exception {
        byte[] image = new byte[1 << 20];
        new Random(3).nextBytes(image);
        Path extents = directory("a").resolve("disk-0.extents");
        Path delta = directory("a").resolve("disk-0.delta");
        String sha256 = DiskImages.make(data.resolve("segments"), image, extents);
        DiskFiles disk = new DiskFiles(extents.toString(), delta.toString(), "disk0", false, DiskLimit.NONE);
        CreateMachine spec = spec("a", kernel, "hb_ms=100 disk_kibs=400 disk_ws_mib=1", disk);
        RemoteMachine machine = await(workers.create(spec, false));
        await(machine.resume());
        eventually(
                "the disk was written and read back", () -> serial("a").matches("(?s).* disk_checked=[1-9][0-9]* .*"));
        assertTrue(serial("a").contains("disk sha256=" + sha256 + " bytes=1048576 "), serial("a"));
        assertFalse(serial("a").lines().anyMatch(line -> line.startsWith("error")), serial("a"));
        await(machine.destroy());
        try (DiskOpener opener = new DiskOpener(data.resolve("segments"));
                VolumeBlockBackend kept = opener.open(extents, delta, false)) {
            assertTrue(hasWrites((MachineDisk) kept.volume()));
        }
    }

    @Test
    void guestsThatReadTheSameDiskShareItsMemory() throws Exception {
        byte[] image = new byte[4 << 20];
        new Random(3).nextBytes(image);
        Path extents = directory("a").resolve("disk-0.extents");
        String sha256 = DiskImages.make(data.resolve("segments"), image, extents);
        ExtentMap map = ExtentMap.open(extents);
        try (ChunkStore store = ChunkStore.open(data.resolve("segments"));
                MemoryTier shared = new MemoryTier(memory, store, 1 << 30)) {
            RemoteMachine first = readsWholeDisk("a", extents, sha256);
            assertEquals(0, reportedReads(map).count(TierLevel.L1));
            IntStream.range(0, map.count()).mapToObj(map::id).forEach(shared::load);

            RemoteMachine second = readsWholeDisk("b", extents, sha256);
            TierReads reads = reportedReads(map);
            assertEquals(0, reads.count(TierLevel.L2));
            assertTrue(reads.count(TierLevel.L1) >= map.count());
            await(first.destroy());
            await(second.destroy());
        }
    }

    private TierReads reportedReads(ExtentMap map) throws Exception {
        BitSet read = new BitSet();
        TierReads reads = new TierReads();
        eventually("all extents were reported", () -> {
            JsonNode report = MISSES.poll(20, TimeUnit.MILLISECONDS);
            if (report != null
                    && report.path("root").asText().equals(map.manifest().hex())) {
                MissedExtents.pass(
                        report, (root, extents) -> IntStream.of(extents).forEach(read::set));
                reads.add(new ObjectMapper().convertValue(report.path("reads"), long[].class));
            }
            return read.cardinality() == map.count();
        });
        return reads;
    }

    @Test
    @Tag("soak")
    void guestsReadTheirDisksWhileCollectionsFreeAndMoveOtherChunks() throws Exception {
        byte[] image = new byte[4 << 20];
        new Random(3).nextBytes(image);
        Path extents = directory("a").resolve("disk-0.extents");
        try (ChunkStore store = ChunkStore.open(data.resolve("segments"), 1 << 20, FileOpener.REAL)) {
            Litter litter = new Litter(store);
            ImportResult disk = imported(litter, image);
            ImportResult other = imported(litter, Arrays.copyOf(new byte[] {1, 2, 3}, 3 << 20));
            ExtentMap.write(extents, disk.manifest(), disk.root(), store);
            ExtentMap map = ExtentMap.open(extents);
            Root roots = (pieces, needed) -> {
                ManifestStore.forEach(disk.root(), pieces, needed);
                ManifestStore.forEach(other.root(), pieces, needed);
            };
            AtomicBoolean over = new AtomicBoolean();
            CompletableFuture<Long> freed = CompletableFuture.supplyAsync(() -> {
                long sum = 0;
                while (!over.get()) {
                    try {
                        litter.put();
                        sum += store.collector()
                                .collect(roots, map::holds, false)
                                .freedBytes();
                    } catch (IOException e) {
                        throw new UncheckedIOException(e);
                    }
                }
                return sum;
            });
            String writes = "hb_ms=100 disk_kibs=400 disk_ws_mib=1";
            for (String vm : List.of("a", "b", "c", "d")) {
                await(readsWholeDisk(vm, writes, extents, disk.sha256()).destroy());
            }
            over.set(true);
            assertTrue(await(freed) > 1 << 20, "nothing was freed meanwhile");

            // The held chunks could have been moved. A worker that still uses their old locations reports damage and
            // waits for a repair.
            assertTrue(store.collector().collect(roots, segment -> false, false).movedBytes() >= image.length);
            RemoteMachine late = await(workers.create(spec("e", kernel, "hb_ms=100", files("e", extents)), false));
            await(late.resume());
            eventually("its worker reports damage", () -> !DAMAGED.isEmpty());
            MissedExtents.pass(DAMAGED.remove(), (root, numbers) -> assertEquals(disk.root(), root));
            assertFalse(serial("e").contains("disk sha256="), "the guest read its disk from the old places");
        }
    }

    @Test
    void guestReadsItsDiskDuringLazyLoading() throws Exception {
        byte[] image = new byte[1 << 20];
        new Random(4).nextBytes(image);
        Path extents = directory("a").resolve("disk-0.extents");
        try (ChunkStore here = ChunkStore.open(data.resolve("segments"));
                ChunkStore there = ChunkStore.open(data.resolve("there"))) {
            ImportResult disk = imported(there, image);
            ExtentMap.writeArriving(extents, disk.manifest(), disk.root(), here);
            RemoteMachine machine = await(workers.create(spec("a", kernel, "hb_ms=100", files("a", extents)), false));
            await(machine.resume());
            try (LazyMap map = LazyMap.open(extents, disk.root()).orElseThrow()) {
                eventually("it has read its disk", () -> {
                    JsonNode told = MISSES.poll(20, TimeUnit.MILLISECONDS);
                    if (told != null) {
                        MissedExtents.pass(told, (root, numbers) -> {
                            assertEquals(disk.root(), root);
                            bring(numbers, disk.manifest(), there, here, map);
                        });
                    }
                    return serial("a").contains("disk sha256=" + disk.sha256());
                });
            }
        }
    }

    private static boolean hasWrites(MachineDisk disk) {
        AtomicLong blocks = new AtomicLong();
        disk.forEachWritten(block -> blocks.incrementAndGet());
        return blocks.get() > 0;
    }

    private static void bring(int[] extents, Manifest disk, ChunkStore there, ChunkStore here, LazyMap map) {
        try {
            for (int extent : extents) {
                here.put(there.getStored(disk.id(extent)).orElseThrow());
                map.put(extent, here.locate(disk.id(extent)).orElseThrow());
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static ImportResult imported(ChunkSink sink, byte[] image) throws IOException {
        return new ImageImporter(sink)
                .importImage(new StreamData("test", new ByteArrayInputStream(image), 0), true, Progress.NONE);
    }

    /** Stores an unreferenced chunk before each real one. */
    private record Litter(ChunkStore store) implements ChunkSink {
        @Override
        public int put(ChunkId id, ByteBuffer raw) throws IOException {
            put();
            return store.put(id, raw);
        }

        void put() throws IOException {
            byte[] garbage = new byte[16 << 10];
            ThreadLocalRandom.current().nextBytes(garbage);
            store.put(ByteBuffer.wrap(garbage));
        }

        @Override
        public void sync() throws IOException {
            store.sync();
        }
    }

    private RemoteMachine readsWholeDisk(String vm, Path extents, String sha256) throws Exception {
        return readsWholeDisk(vm, "hb_ms=100", extents, sha256);
    }

    private static DiskFiles files(String vm, Path extents) throws IOException {
        Path own = directory(vm).resolve("disk-0.extents");
        if (!own.equals(extents)) {
            Files.copy(extents, own);
        }
        Path delta = directory(vm).resolve("disk-0.delta");
        return new DiskFiles(own.toString(), delta.toString(), "disk0", false, DiskLimit.NONE);
    }

    private RemoteMachine readsWholeDisk(String vm, String commandLine, Path extents, String sha256) throws Exception {
        RemoteMachine machine = await(workers.create(spec(vm, kernel, commandLine, files(vm, extents)), false));
        await(machine.resume());
        eventually("the disk was read", () -> serial(vm).contains("disk sha256=" + sha256));
        return machine;
    }

    @Test
    void guestSurvivesANodeRestart() throws Exception {
        RemoteMachine machine = await(workers.create(spec("a", kernel, "hb_ms=100"), false));
        await(machine.resume());
        workers.close();
        beatsAfter("a", beats("a") + 3);

        workers = openWorkers();
        RemoteMachine found = workers.machine("a").orElseThrow();
        assertEquals(Phase.RUNNING, await(found.status()).phase());
        await(found.destroy());
    }

    @Test
    void reportsGuestThatStopsItself() throws Exception {
        RemoteMachine machine = await(workers.create(spec("brief", kernel, "run_s=1"), false));
        await(machine.resume());
        MachineInfo info;
        do {
            info = CHANGED.poll(LIMIT_S, TimeUnit.SECONDS);
        } while (info != null && !(info.vm().equals("brief") && info.phase() != Phase.RUNNING));
        assertEquals(Phase.ENDED, info.phase());
        assertFalse(info.reason().isEmpty());
        assertTrue(serial("brief").contains("bye errors=0"), serial("brief"));
        await(machine.destroy());
    }

    @Test
    @Tag("soak")
    void deviceFaultsAreReportedAndDoNotAffectOtherGuests() throws Exception {
        RemoteMachine other = await(workers.create(spec("other", kernel, "hb_ms=100"), false));
        await(other.resume());
        DiskFiles disk = disk("attacker", "disk-0", false);
        Devices devices = new Devices(
                List.of(),
                Map.of(
                        "rng", BooleanNode.TRUE,
                        "balloon", BooleanNode.TRUE,
                        "cd", TextNode.valueOf(disk("attacker", "cd", true).extents()),
                        "terminal", BooleanNode.TRUE));
        String words = "hb_ms=100 disk_read=0 attack_steps=1000 seed="
                + Integer.getInteger("attack.seed", new Random().nextInt(1 << 30));
        RemoteMachine attacker = await(workers.create(spec("attacker", kernel, words, devices, disk), false));
        assertEquals(other.workerPid(), attacker.workerPid());
        await(attacker.resume());
        eventually(Duration.ofSeconds(ATTACK_LIMIT_S), "the attack is over: " + words, () -> {
            String told = serial("attacker");
            assertFalse(told.contains("panic"), words + "\n" + told);
            return told.matches("(?s).*attack over steps=1000 stops=[1-9].*");
        });

        DeviceFault first = FAULTS.poll(LIMIT_S, TimeUnit.SECONDS);
        assertEquals("attacker", first.vm());
        assertTrue(first.message().contains("stopped until its driver resets it: "), first.message());
        List<DeviceReport> reports = await(attacker.devices());
        assertEquals(
                List.of("disk 0", "rng", "balloon", "cd", "console", "memory"),
                reports.stream().map(DeviceReport::name).toList());
        assertTrue(
                reports.stream().allMatch(report -> report.name().equals("memory") || report.faults() > 0),
                reports.toString());
        long told =
                reports.stream().filter(r -> r.name().equals(first.device())).count();
        assertEquals(1, told, first.device());

        beatsAfter("attacker", beats("attacker") + 3);
        beatsAfter("other", beats("other") + 3);
        for (String vm : List.of("attacker", "other")) {
            assertFalse(
                    serial(vm).lines().anyMatch(line -> line.matches("(error|panic).*")), words + "\n" + serial(vm));
            assertTrue(serial(vm).contains(" errors=0 "), serial(vm));
        }
    }

    @Test
    @Tag("soak")
    void socketNetworkStaysConnectedForTheMachinesLifetime() throws Exception {
        Path socket = directory("a").resolve("network.sock");
        Nic nic = new Nic(null, socket.toString(), "02:53:44:00:01:02", 1500, 0);
        Devices devices = new Devices(List.of(nic), Map.of());
        try (ServerSocketChannel passt = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
            passt.bind(UnixDomainSocketAddress.of(socket));
            RemoteMachine machine = createInNewWorker(spec("a", kernel, "hb_ms=100", devices), true);
            try (SocketChannel connection = passt.accept()) {
                await(machine.resume());
                beatsAfter("a", 2);
                await(machine.destroy());
                assertEquals(-1, connection.read(ByteBuffer.allocate(1)));
            }
        }
        WorkerException refused = assertThrows(
                WorkerException.class, () -> createInNewWorker(spec("b", kernel, "hb_ms=100", devices), true));
        assertTrue(refused.getMessage().contains("passt"), refused.getMessage());
    }

    @Test
    void failedCreationIsReportedAndLeavesNothing() throws Exception {
        MachineFailure noKernel = failure(spec("a", Path.of("none.elf"), ""));
        assertTrue(noKernel.message().contains("none.elf"), noKernel.message());
        RemoteMachine machine = await(workers.create(spec("a", kernel, "hb_ms=100"), false));
        await(machine.resume());
        beatsAfter("a", 1);
    }

    private record MachineFailure(String message) {}

    private MachineFailure failure(CreateMachine spec) {
        WorkerException e = assertThrows(WorkerException.class, () -> await(workers.create(spec, false)));
        assertEquals(WorkerException.Code.MACHINE, e.code());
        return new MachineFailure(e.getMessage());
    }

    private static DiskFiles disk(String vm, String name, boolean readOnly) throws IOException {
        byte[] image = new byte[1 << 20];
        Path extents = directory(vm).resolve(name + ".extents");
        DiskImages.make(data.resolve("segments"), image, extents);
        return new DiskFiles(
                extents.toString(), directory(vm).resolve(name + ".delta").toString(), name, readOnly, DiskLimit.NONE);
    }

    private static CreateMachine spec(String vm, Path kernel, String commandLine, DiskFiles... disks)
            throws IOException {
        return spec(vm, kernel, commandLine, Devices.NONE, disks);
    }

    private static CreateMachine spec(String vm, Path kernel, String commandLine, Devices devices, DiskFiles... disks)
            throws IOException {
        return CreateMachine.builder()
                .vm(vm)
                .epoch(1)
                .memoryMib(32)
                .cpus(Cpus.ONE)
                .boot(kernel == null ? null : Boot.of(inDirectory(vm, kernel).toString(), commandLine))
                .serialLog(directory(vm).resolve("serial.log").toString())
                .disks(List.of(disks))
                .devices(devices)
                .tag("")
                .build();
    }

    private static Path directory(String vm) throws IOException {
        return Files.createDirectories(data.resolve("vms").resolve(vm));
    }

    /** A confined worker cannot read a kernel outside its directories. */
    private static Path inDirectory(String vm, Path kernel) throws IOException {
        Path copy = directory(vm).resolve(kernel.getFileName());
        return Files.exists(kernel) ? Files.copy(kernel, copy, StandardCopyOption.REPLACE_EXISTING) : copy;
    }

    private static Workers openWorkers() throws Exception {
        WorkerSettings settings = new WorkerSettings(
                data.resolve("workers"),
                "node-1",
                "cluster-1",
                TestWorkerJvm.classPath(),
                KvmWorkerMain.class.getName(),
                TestWorkerJvm.options(),
                50,
                START_LIMIT,
                Duration.ofSeconds(LIMIT_S),
                true,
                LinkLocal.BLOCKED);
        return await(Workers.open(settings, new WorkersListener() {
            @Override
            public void machineChanged(MachineInfo machine) {
                CHANGED.add(machine);
            }

            @Override
            public void deviceFaulted(DeviceFault fault) {
                FAULTS.add(fault);
            }

            @Override
            public void machineLost(MachineInfo machine) {
                LOST.add(machine);
            }

            @Override
            public void workerEvent(String workerId, String name, JsonNode body) {
                switch (name) {
                    case MissedExtents.SHARED, MissedExtents.AWAITED -> MISSES.add(body);
                    case MissedExtents.DAMAGED -> DAMAGED.add(body);
                    default -> throw new AssertionError("unexpected event " + name);
                }
            }
        }));
    }

    private static String serial(String vm) throws IOException {
        Path log = directory(vm).resolve("serial.log");
        return Files.exists(log) ? Files.readString(log) : "";
    }

    private static long beats(String vm) throws IOException {
        return serial(vm).lines().filter(line -> line.startsWith("hb n=")).count();
    }

    private void beatsAfter(String vm, long atLeast) throws Exception {
        eventually(vm + " beats", () -> beats(vm) >= atLeast);
    }

    private static long vcpuThreads(long pid, String vm) throws IOException {
        Path tasks = Path.of("/proc/" + pid + "/task");
        if (!Files.exists(tasks)) {
            return 0;
        }
        try (Stream<Path> list = Files.list(tasks)) {
            return list.filter(task -> comm(task).equals("vcpu0-" + vm)).count();
        }
    }

    private static String comm(Path task) {
        try {
            return Files.readString(task.resolve("comm")).strip();
        } catch (IOException e) {
            return ""; // The thread has exited meanwhile.
        }
    }
}
