package dev.stardust.vm.worker;

import static dev.stardust.testing.Eventually.await;
import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.vm.network.LinkLocal;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests a current node with a worker that still uses protocol version 2. */
class OlderWorkerTest {
    private static final long LIMIT_S = 60;

    @TempDir
    Path data;

    private final BlockingQueue<MachineInfo> told = new LinkedBlockingQueue<>();
    private Process older;
    private Workers workers;

    @BeforeEach
    void find() throws Exception {
        Path folder = Files.createDirectories(data.resolve("workers").resolve("w-b1b9d72f"));
        older = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-cp",
                        System.getProperty("java.class.path"),
                        RecordedWorkerMain.class.getName(),
                        folder.toString())
                .inheritIO()
                .start();
        eventually("the worker listens", () -> {
            assertTrue(older.isAlive());
            return Files.exists(folder.resolve(Protocol.SOCKET_NAME));
        });
        WorkerSettings settings = new WorkerSettings(
                data.resolve("workers"),
                "node-1",
                "cluster-1",
                TestWorkerJvm.classPath(),
                FakeWorkerMain.class.getName(),
                TestWorkerJvm.options(),
                50,
                Duration.ofSeconds(LIMIT_S),
                Duration.ofSeconds(LIMIT_S),
                false,
                LinkLocal.BLOCKED);
        workers = await(Workers.open(settings, new WorkersListener() {
            @Override
            public void machineChanged(MachineInfo machine) {
                told.add(machine);
            }

            @Override
            public void machineLost(MachineInfo machine) {}

            @Override
            public void deviceFaulted(DeviceFault fault) {}

            @Override
            public void workerEvent(String workerId, String name, JsonNode body) {}
        }));
    }

    @AfterEach
    void end() throws Exception {
        if (workers != null) {
            await(workers.shutdown(true));
            workers.close();
        }
        older.destroyForcibly().waitFor();
    }

    @Test
    void existingMachinesKeepWorking() throws Exception {
        RemoteMachine machine = workers.machine("t1").orElseThrow();
        assertEquals(older.pid(), machine.workerPid());
        assertEquals(Phase.RUNNING, await(machine.status()).phase());
        assertEquals(List.of(), await(machine.devices()));
        await(machine.pause());
        assertEquals(Phase.PAUSED, told.poll(LIMIT_S, TimeUnit.SECONDS).phase());
        await(machine.resume());
        assertEquals(Phase.RUNNING, told.poll(LIMIT_S, TimeUnit.SECONDS).phase());
        await(machine.setTag(""));
        MachineException refused = assertThrows(MachineException.class, () -> await(machine.tell("balloon", 16 << 20)));
        assertEquals("cannot set the balloon of machine t1: it has no balloon", refused.getMessage());
    }

    @Test
    void unsupportedOperationFailsWithAdvice() {
        RemoteMachine machine = workers.machine("t1").orElseThrow();
        WorkerException refused = assertThrows(
                WorkerException.class, () -> await(machine.request("newer", Map.of(), Duration.ofSeconds(LIMIT_S))));
        assertEquals(
                "the VM was started by an older Stardust version that does not support this operation: stop"
                        + " the VM and start it again",
                refused.getMessage());
    }

    @Test
    void newMachineGetsACurrentWorker() throws Exception {
        CreateMachine spec =
                new CreateMachine("new", 1, 8, Cpus.ONE, Boot.of("/k", "x=1"), null, "/s", List.of(), Devices.NONE, "");
        assertNotEquals(older.pid(), await(workers.create(spec, false)).workerPid());
    }
}
