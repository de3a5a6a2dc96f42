package dev.stardust.vm.worker.protocol;

import static dev.stardust.testing.Eventually.await;
import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.machine.DeviceReport;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.hypervisor.sandbox.Confinement;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.spec.network.LinkLocal;
import dev.stardust.vm.worker.client.Exports;
import dev.stardust.vm.worker.client.HostMemory;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.client.WorkerSettings;
import dev.stardust.vm.worker.client.Workers;
import dev.stardust.vm.worker.client.WorkersListener;
import dev.stardust.vm.worker.disk.DiskImages;
import dev.stardust.vm.worker.qemu.CountingGuest;
import dev.stardust.vm.worker.qemu.KernelWrites;
import dev.stardust.vm.worker.server.KvmWorkerMain;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests real QEMU processes started by real, sandboxed worker processes. */
class QemuWorkerTest {
    private static final long LIMIT_S = 60;
    private static final int MEMORY_MIB = 16;

    @TempDir
    Path data;

    private final BlockingQueue<MachineInfo> changed = new LinkedBlockingQueue<>();
    private final BlockingQueue<MachineInfo> lost = new LinkedBlockingQueue<>();
    private Path kernel;
    private Workers workers;

    @BeforeEach
    void open() throws Exception {
        kernel = CountingGuest.build(data);
        workers = await(Workers.open(settings(), new WorkersListener() {
            @Override
            public void machineChanged(MachineInfo machine) {
                changed.add(machine);
            }

            @Override
            public void machineLost(MachineInfo machine) {
                lost.add(machine);
            }
        }));
    }

    @AfterEach
    void endAllWorkers() throws Exception {
        await(workers.shutdown(true));
        workers.close();
    }

    private WorkerSettings settings() {
        return new WorkerSettings(
                data.resolve("workers"),
                "node-1",
                "cluster-1",
                TestWorkerJvm.classPath(),
                KvmWorkerMain.class.getName(),
                TestWorkerJvm.options(),
                50,
                Duration.ofSeconds(LIMIT_S),
                Duration.ofSeconds(LIMIT_S),
                true,
                LinkLocal.BLOCKED);
    }

    private CreateMachine spec(String vm, Path boot, Path base, DiskFiles... disks) throws IOException {
        Path directory = Files.createDirectories(data.resolve("vms").resolve(vm));
        Path copy = boot == null ? null : Files.copy(boot, directory.resolve("kernel"));
        return CreateMachine.builder()
                .vm(vm)
                .epoch(1)
                .memoryMib(MEMORY_MIB)
                .cpus(Cpus.ONE)
                .boot(copy == null ? null : Boot.of(copy.toString(), ""))
                .base(base == null ? null : base.toString())
                .serialLog(directory.resolve("serial.log").toString())
                .disks(List.of(disks))
                .devices(Devices.NONE)
                .qemu(Accelerator.TCG)
                .tag("")
                .build();
    }

    private String serial(String vm) {
        try {
            return Files.readString(data.resolve("vms").resolve(vm).resolve("serial.log"));
        } catch (IOException e) {
            return "";
        }
    }

    /** Finds a VM's QEMU by its working directory, which is unique to this test. */
    private Stream<ProcessHandle> qemus(String vm) {
        Path directory = data.resolve("vms").resolve(vm);
        return ProcessHandle.allProcesses().filter(p -> worksIn(p.pid(), directory));
    }

    private static boolean worksIn(long pid, Path directory) {
        try {
            return Files.readSymbolicLink(Path.of("/proc/" + pid + "/cwd")).equals(directory);
        } catch (IOException e) {
            return false; // The process has exited or belongs to another user.
        }
    }

    @Test
    void guestWithADiskRunsAndIsDestroyed() throws Exception {
        byte[] image = new byte[1 << 20];
        new Random(3).nextBytes(image);
        Path directory = Files.createDirectories(data.resolve("vms").resolve("a"));
        Path extents = directory.resolve("disk-0.extents");
        DiskImages.make(data.resolve("segments"), image, extents);
        DiskFiles disk = new DiskFiles(
                extents.toString(), directory.resolve("disk-0.delta").toString(), "disk0", false, DiskLimit.NONE);
        RemoteMachine machine = await(workers.start(spec("a", kernel, null, disk), true));
        eventually("the guest is ready", () -> serial("a").contains("ready"));
        assertEquals(Phase.RUNNING, await(machine.status()).phase());
        assertEquals("disk 0", await(machine.devices()).get(0).name());
        await(machine.pause());
        assertTrue(await(machine.saveState()).bytes().length > 1000);
        await(machine.destroy());
        assertEquals(0, qemus("a").count());
    }

    @Test
    void qemuDiesWithItsWorkerAndItsDeathIsReported() throws Exception {
        RemoteMachine killed = await(workers.start(spec("killed", kernel, null), true));
        eventually("QEMU runs", () -> qemus("killed").count() == 1);
        ProcessHandle.of(killed.workerPid()).orElseThrow().destroyForcibly();
        eventually("QEMU is gone with its worker", () -> qemus("killed").count() == 0);
        assertEquals("killed", lost.poll(LIMIT_S, TimeUnit.SECONDS).vm());

        await(workers.start(spec("dies", kernel, null), true));
        qemus("dies").forEach(ProcessHandle::destroyForcibly);
        eventually("its end is told", () -> changed.stream()
                .anyMatch(m -> m.vm().equals("dies")
                        && m.phase() == Phase.FAILED
                        && m.reason().equals("QEMU exited on signal 9")));
    }

    @Test
    @Tag("soak")
    void qemusShareAWorkerAndFailIndependently() throws Exception {
        RemoteMachine dies = await(workers.start(spec("dies", kernel, null), false));
        RemoteMachine lives = await(workers.start(spec("lives", kernel, null), false));
        assertEquals(dies.workerPid(), lives.workerPid());
        eventually(
                "both guests are ready",
                () -> serial("dies").contains("ready") && serial("lives").contains("ready"));

        Map<String, Long> memory = memoryOf(lives);
        assertTrue(
                memory.get("guest.bytes") > 0 && memory.get("guest.bytes") <= (long) MEMORY_MIB << 20,
                memory::toString);
        assertTrue(memory.get("hypervisor.bytes") > 1 << 20, memory::toString);
        assertTrue(memory.get("worker.bytes") > 1 << 20, memory::toString);
        HostMemory host = await(workers.memory());
        assertTrue(host.hypervisorBytes() > memory.get("hypervisor.bytes"), host::toString);
        assertTrue(host.workerBytes() > memory.get("worker.bytes"), host::toString);

        qemus("dies").forEach(ProcessHandle::destroyForcibly);
        eventually("its end is told", () -> changed.stream()
                .anyMatch(m -> m.vm().equals("dies") && m.phase() == Phase.FAILED));
        assertEquals(Phase.RUNNING, await(lives.status()).phase());
        assertEquals(1, qemus("lives").count());
        await(dies.destroy());
        RemoteMachine next = await(workers.start(spec("next", kernel, null), false));
        assertEquals(lives.workerPid(), next.workerPid(), "a worker goes on starting QEMUs");
    }

    private static Map<String, Long> memoryOf(RemoteMachine machine) throws Exception {
        return await(machine.devices()).stream()
                .filter(device -> device.name().equals(DeviceReport.MEMORY))
                .findFirst()
                .orElseThrow()
                .metrics()
                .gauges();
    }

    @Test
    void aQemuOpensTheFilesOfItsOwnVmOnly() throws Exception {
        HostKernel.assumeLandlock();
        CreateMachine own = spec("own", kernel, null);
        CreateMachine other = spec("other", kernel, null);
        Path disks = Files.createDirectories(data.resolve("segments")).resolve("1");
        Files.writeString(disks, "text");
        List<Boolean> opened = Confinement.run(
                SandboxFiles.ofQemu(own),
                () -> List.of(opens(own.boot().kernel()), opens(other.boot().kernel()), opens(disks.toString())));
        assertEquals(List.of(true, false, false), opened);
    }

    private static boolean opens(String file) {
        try (RandomAccessFile opened = new RandomAccessFile(file, "r")) {
            return opened.length() > 0;
        } catch (IOException e) {
            return false;
        }
    }

    @Test
    @Tag("soak")
    void clonesStartFromABaseThatTheyCannotWrite() throws Exception {
        RemoteMachine first = await(workers.start(spec("first", kernel, null), true));
        eventually("the guest is ready", () -> serial("first").contains("ready"));
        assertRoundsMissNothing(first);
        MachineState state = await(first.saveState());
        Path out = data.resolve("vms").resolve("first").resolve("base");
        await(first.request(BaseExport.OP, Map.of("folder", out.toString()), Duration.ofSeconds(LIMIT_S)));
        Path base = Files.createDirectories(data.resolve("bases")).resolve("b.mem");
        Files.move(out.resolve(BaseExport.MEMORY), base);
        byte[] before = Files.readAllBytes(base);
        for (String name : List.of("one", "two")) {
            RemoteMachine clone = await(workers.create(spec(name, null, base), true));
            await(clone.restoreState(state));
            await(clone.resume());
            assertEquals(Phase.RUNNING, await(clone.status()).phase());
            assertRoundsMissNothing(clone);
        }
        assertFalse(Arrays.mismatch(before, Files.readAllBytes(base)) >= 0, "the base has changed");
        // Both clones share the base pages that neither has written.
        long shared = qemus("one").mapToLong(p -> sharedOf(p.pid(), base)).sum();
        assertTrue(shared > 0, "QEMU shares " + shared + " KiB of the base");
    }

    private void assertRoundsMissNothing(RemoteMachine machine) throws Exception {
        Exports.assertRoundsMissNothing(machine, data.resolve("vms").resolve(machine.name()), () -> {
            Thread.sleep(500);
            Path qemu = Path.of(
                    "/proc/" + qemus(machine.name()).findFirst().orElseThrow().pid());
            // This flag marks a mapping with userfaultfd write tracking. QEMU itself keeps no descriptor.
            assertEquals(
                    KernelWrites.areTold(),
                    Files.readString(qemu.resolve("smaps"), StandardCharsets.ISO_8859_1)
                            .contains(" uw"));
            try (Stream<Path> files = Files.list(qemu.resolve("fd"))) {
                for (Path file : files.toList()) {
                    assertFalse(Files.readSymbolicLink(file).toString().contains("userfaultfd"), file::toString);
                }
            }
            return null;
        });
    }

    /** Returns the KiB of that file's mapping that are shared with other processes; see proc(5). */
    private static long sharedOf(long pid, Path file) {
        try {
            String maps = Files.readString(Path.of("/proc/" + pid + "/smaps"), StandardCharsets.ISO_8859_1);
            String mine = maps.substring(maps.indexOf(file.toString()));
            String field = mine.substring(mine.indexOf("Shared_Clean:")).split("\\s+", 3)[1];
            return Long.parseLong(field);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
