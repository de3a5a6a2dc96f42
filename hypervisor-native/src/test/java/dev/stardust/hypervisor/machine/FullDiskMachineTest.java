package dev.stardust.hypervisor.machine;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.machine.MachineSpec.Disk;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.hypervisor.virtio.blk.BackendFullException;
import dev.stardust.hypervisor.virtio.blk.HeapDisk;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests a guest that writes while the host's disk is full. */
@Tag("kvm")
class FullDiskMachineTest {
    private static final int MEMORY_MIB = 16;
    private static final int DISK_BYTES = 2 << 20;
    private static final String WAITING = "waiting for disk space";

    @TempDir
    Path dir;

    private static <T> T get(CompletionStage<T> stage) throws Exception {
        return stage.toCompletableFuture().get(120, TimeUnit.SECONDS);
    }

    private KvmMachine machine(String name, BootSpec boot, HeapDisk disk) {
        MachineSpec spec =
                MachineSpec.of(name, MEMORY_MIB, dir.resolve(name + ".log")).withDisks(List.of(new Disk("d", false)));
        return KvmMachine.create(boot == null ? spec : spec.withBoot(boot), List.of(disk), status -> {});
    }

    private String log(String name) throws IOException {
        return Files.readString(dir.resolve(name + ".log"));
    }

    @Test
    void reportsWaitForDiskSpaceAndContinuesWhenSpaceIsFree() throws Exception {
        HeapDisk full = new HeapDisk(DISK_BYTES);
        full.failWith(new BackendFullException(new IOException("the disk is full")));
        BootSpec boot = BootSpec.of(
                TestGuests.testGuest(dir), "disk_read=0 disk_kibs=1024 disk_ws_mib=1 rate_mibs=0 hb_ms=100");
        KvmMachine first = machine("first", boot, full);
        KvmMachine second = machine("second", null, new HeapDisk(DISK_BYTES));
        try {
            get(first.resume());
            eventually("it waits", () -> first.statusNow().reason().equals(WAITING));
            assertEquals(Phase.RUNNING, first.statusNow().phase());
            get(first.pause());
            assertEquals("", first.statusNow().reason());

            byte[] ram = new byte[MEMORY_MIB << 20];
            first.memory().read(0, ram);
            second.restoreState(get(first.saveState()));
            second.memory().write(0, ram);
            get(second.resume());
            eventually("it writes elsewhere", () -> log("second").matches("(?s).* disk_checked=[1-9].*"));

            get(first.resume());
            assertEquals(WAITING, first.statusNow().reason());
            full.failWith(null);
            eventually("it writes", () -> log("first").matches("(?s).* disk_checked=[1-9].*"));
            assertEquals("", first.statusNow().reason());
            for (String name : List.of("first", "second")) {
                assertFalse(log(name).matches("(?s).*(\nerror|errors=[1-9]).*"), log(name));
            }
        } finally {
            get(first.destroy());
            get(second.destroy());
        }
    }
}
