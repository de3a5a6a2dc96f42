package dev.stardust.vm.machine;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.device.Nic;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.spec.network.LinkLocal;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.client.WorkerSettings;
import dev.stardust.vm.worker.client.Workers;
import dev.stardust.vm.worker.client.WorkersListener;
import dev.stardust.vm.worker.disk.DiskImages;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.Devices;
import dev.stardust.vm.worker.protocol.DiskFiles;
import dev.stardust.vm.worker.protocol.MachineInfo;
import dev.stardust.vm.worker.protocol.MoveOps;
import dev.stardust.vm.worker.protocol.TestWorkerJvm;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Moves a guest that checks its own memory and disk between confined worker processes. */
class WorkerMoveTest {
    private static final int MEMORY_MIB = 64;
    private static final Duration LIMIT = Duration.ofMinutes(4);
    private static final PlacedVm VM = new PlacedVm(
            "a",
            1,
            ResolvedSpec.builder()
                    .name("a")
                    .memoryMib(MEMORY_MIB)
                    .cpus(Cpus.ONE)
                    .boot(Boot.TEST_GUEST)
                    .disks(List.of())
                    .networks(List.of())
                    .extras(MachineOptions.NONE)
                    .hypervisor(Hypervisor.AUTO)
                    .build(),
            () -> null);

    @TempDir
    Path data;

    private final List<MachineInfo> exits = new CopyOnWriteArrayList<>();
    private Workers workers;
    private WorkerMove moves;
    private DiskFiles disk;
    private CreateMachine now;
    private CreateMachine withVolume;

    private void startNode() {
        WorkerSettings settings = new WorkerSettings(
                data.resolve("workers"),
                "node",
                "cluster",
                TestWorkerJvm.classPath(),
                FaultyWorkerMain.class.getName(),
                TestWorkerJvm.options(),
                WorkerSettings.DEFAULT_MAX_MACHINES,
                LIMIT, // In a lab machine, a worker can take longer to start than the default allows.
                LIMIT,
                true,
                LinkLocal.BLOCKED);
        workers = await(Workers.open(settings, new WorkersListener() {
            @Override
            public void machineChanged(MachineInfo machine) {
                if (machine.phase() == Phase.ENDED || machine.phase() == Phase.FAILED) {
                    exits.add(machine);
                }
            }

            @Override
            public void machineLost(MachineInfo machine) {
                exits.add(machine);
            }
        }));
        moves = new WorkerMove(data, workers, new SavedMemories(null, null, null), null, null);
    }

    private RemoteMachine startGuest() throws Exception {
        startNode();
        disk = disk("vms/a");
        now = request(null, Devices.NONE, disk);
        withVolume = request(null, Devices.NONE, disk, disk("volumes/v"));
        Boot boot = Boot.of(
                TestGuestFile.extract(data.resolve("vms/a")).toString(),
                "hb_ms=100 check_s=1 disk_kibs=400 disk_ws_mib=1");
        RemoteMachine machine = await(workers.start(request(boot, Devices.NONE, disk), false));
        assertContinues();
        return machine;
    }

    private DiskFiles disk(String directory) throws Exception {
        Path extents = Files.createDirectories(data.resolve(directory)).resolve("extents");
        byte[] image = new byte[1 << 20];
        new Random(1).nextBytes(image);
        DiskImages.make(data.resolve("segments"), image, extents);
        return new DiskFiles(extents.toString(), extents.resolveSibling("delta").toString(), "disk", false, null);
    }

    private CreateMachine request(Boot boot, Devices devices, DiskFiles... disks) {
        return CreateMachine.builder()
                .vm("a")
                .epoch(1)
                .memoryMib(MEMORY_MIB)
                .cpus(Cpus.ONE)
                .boot(boot)
                .serialLog(data.resolve("vms/a/serial.log").toString())
                .disks(List.of(disks))
                .devices(devices)
                .qemu(Accelerator.TCG)
                .tag("")
                .build();
    }

    @AfterEach
    void stopWorkers() {
        await(workers.shutdown(true));
        workers.close();
    }

    @Test
    void guestContinuesInAWorkerForItsVolume() throws Exception {
        RemoteMachine machine = startGuest();
        long shared = machine.workerPid();
        assertFalse(moves.isNeeded(now, now));
        assertTrue(moves.isNeeded(now, withVolume));

        moves.move(VM, now, withVolume);

        assertNotEquals(shared, machine.workerPid());
        assertEquals(
                "{\"volumes\":{\"" + data + "/volumes/v\":true},\"connects\":false,\"userNetwork\":false,\"ports\":[]}",
                Files.readAllLines(Path.of(machine.workerDirectory() + ".access"))
                        .get(1));
        assertContinues();
        assertFalse(moves.isNeeded(now, withVolume));
        assertTrue(moves.isNeeded(now, now), "the worker can still read the volume");
        Devices network = new Devices(List.of(Nic.madeUp(0, null, 1500, List.of())), Map.of());
        assertTrue(moves.isNeeded(
                now, request(null, network, disk, withVolume.disks().get(1))));
    }

    @Test
    @Tag("soak")
    void guestSurvivesFailuresOfBothWorkers() throws Exception {
        RemoteMachine machine = startGuest();
        long shared = machine.workerPid();
        for (String operation : List.of(MoveOps.PRE_COPY, MoveOps.SAVE)) {
            inject("fail-" + operation);
            assertThrows(IOException.class, () -> moves.move(VM, now, withVolume));
            assertEquals(shared, machine.workerPid());
            assertContinues();
        }
        Path crash = inject("crash-" + MoveOps.LOAD);
        Path failure = inject("fail-" + MoveOps.LOAD);
        moves.move(VM, now, withVolume);
        assertFalse(Files.exists(crash) || Files.exists(failure));
        assertContinues();

        Path withAccess = machine.workerDirectory();
        moves.move(VM, now, now);
        eventually(() -> assertTrue(Files.notExists(withAccess)));
        assertContinues();
        assertFalse(moves.isNeeded(now, now));

        inject("crash-" + MoveOps.SAVE);
        assertThrows(IOException.class, () -> moves.move(VM, now, withVolume));
        eventually(() -> assertTrue(!exits.isEmpty() && workers.vms().isEmpty()));
    }

    @Test
    @Tag("soak")
    void guestSurvivesTheLossOfItsNodeAtEachStep() throws Exception {
        startGuest();
        for (String fault : List.of(
                "hang-" + MoveOps.PRE_COPY,
                "hang-" + MoveOps.SAVE,
                "skip-" + MoveOps.LOAD,
                "hang-" + MoveOps.LOAD,
                "skip-" + MoveOps.RESUME,
                "hang-" + MoveOps.RESUME)) {
            Path pending = inject(fault);
            CompletionStage<?> move =
                    new BlockingTasks(task -> new Thread(task).start()).get(() -> moves.move(VM, now, withVolume));
            eventually(() -> assertTrue(Files.notExists(pending)));
            workers.close();
            assertThrows(CompletionException.class, () -> await(move));
            startNode();
            assertEquals(Set.of("a"), WorkerMove.interrupted(data), fault);
            if (fault.equals("skip-" + MoveOps.LOAD)) {
                await(workers.machine("a").orElseThrow().destroy()); // As between the two machines.
            }
            moves.recover(VM, true);
            assertContinues();
        }
    }

    private Path inject(String fault) throws IOException {
        return Files.createFile(DataLayout.run(data).resolve(fault));
    }

    /** A guest that boots again, runs twice or returns to an older state repeats a heartbeat's number. */
    private void assertContinues() throws Exception {
        int before = heartbeats().size();
        eventually(() -> assertTrue(heartbeats().size() > before + 3));
        List<String> all = heartbeats();
        assertEquals(
                all.size(),
                all.stream().map(line -> line.split(" ", 3)[1]).distinct().count());
        assertTrue(all.get(all.size() - 1).matches(".* errors=0 .* disk_errors=0"), all::toString);
        assertEquals(
                Phase.RUNNING,
                await(workers.machine("a").orElseThrow().status()).phase());
        assertEquals(List.of(), exits);
        assertEquals(Set.of(), WorkerMove.interrupted(data));
    }

    private List<String> heartbeats() throws IOException {
        String log = Files.readString(data.resolve("vms/a/serial.log"));
        return log.substring(0, log.lastIndexOf('\n') + 1)
                .lines()
                .filter(line -> line.startsWith("hb "))
                .toList();
    }

    private static <T> T await(CompletionStage<T> stage) {
        return stage.toCompletableFuture()
                .orTimeout(LIMIT.toSeconds(), TimeUnit.SECONDS)
                .join();
    }
}
