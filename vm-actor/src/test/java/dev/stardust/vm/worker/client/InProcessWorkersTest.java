package dev.stardust.vm.worker.client;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.machine.KvmMachine;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.Devices;
import dev.stardust.vm.worker.protocol.MachineInfo;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A real guest in a worker that is a thread of this process. */
@Tag("kvm")
class InProcessWorkersTest {
    private static final int LIMIT_S = 240;

    @TempDir
    Path data;

    @Test
    void inProcessWorkerRunsAGuestAndDestroysItWhenKilled() throws Exception {
        Workers workers;
        try (InProcessWorkers launcher = new InProcessWorkers(Map::of)) {
            workers = await(Workers.open(settings(), listener(), launcher));
            RemoteMachine machine = await(workers.create(guest(), false));
            await(machine.resume());
            assertEquals(ProcessHandle.current().pid(), machine.workerPid());
            eventually("a heartbeat", () -> Files.readString(log()).contains("\nhb n=2 "));
            assertTrue(hasVcpu());
        }
        assertFalse(hasVcpu(), "its vCPU still runs");
        eventually("the node knows", () -> workers.machine("a").isEmpty());
        workers.close();
    }

    private WorkerSettings settings() {
        return WorkerSettings.of(data.resolve("workers"), "node-1", "cluster-1", "", "", List.of());
    }

    private CreateMachine guest() throws Exception {
        Path kernel = data.resolve("guest.elf");
        try (InputStream guest =
                KvmMachine.class.getResourceAsStream("/dev/stardust/hypervisor/guest/test-guest.elf")) {
            Files.copy(guest, kernel);
        }
        return CreateMachine.builder()
                .vm("a")
                .epoch(1)
                .memoryMib(16)
                .cpus(Cpus.ONE)
                .boot(Boot.of(kernel.toString(), "hb_ms=100"))
                .serialLog(log().toString())
                .disks(List.of())
                .devices(Devices.NONE)
                .tag("")
                .build();
    }

    private Path log() {
        return data.resolve("serial.log");
    }

    private static boolean hasVcpu() {
        return Thread.getAllStackTraces().keySet().stream()
                .anyMatch(t -> t.getName().equals("vcpu0-a"));
    }

    private WorkersListener listener() {
        return new WorkersListener() {
            @Override
            public void machineChanged(MachineInfo machine) {}

            @Override
            public void machineLost(MachineInfo machine) {}
        };
    }

    private static <T> T await(CompletionStage<T> stage) {
        return stage.toCompletableFuture().orTimeout(LIMIT_S, TimeUnit.SECONDS).join();
    }
}
