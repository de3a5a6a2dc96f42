package dev.stardust.hypervisor.machine;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.virtio.blk.HeapDisk;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests the window of mapped chunks under a running guest, which verifies it and tries to overwrite it. */
@Tag("kvm")
@Tag("soak")
@Timeout(240)
class MappedChunksMachineTest {
    @TempDir
    Path dir;

    @Test
    void guestFillsTheWindowAndCannotChangeIt() throws Exception {
        HeapDisk disk = new HeapDisk(64 << 10);
        new Random(1).nextBytes(disk.bytes());
        Path log = dir.resolve("log");
        MachineSpec spec = MachineSpec.of("mapper", 16, log)
                .withDisks(List.of(new MachineSpec.Disk("d", false)))
                .withBoot(BootSpec.of(TestGuests.testGuest(dir), "disk_read=0 disk_map=600 rate_mibs=0 hb_ms=20"));
        KvmMachine machine = KvmMachine.create(spec, List.of(disk), status -> {});
        try {
            machine.resume().toCompletableFuture().get();
            eventually(() -> assertTrue(Files.readString(log).matches("(?s).*(hb n=2|panic).*\n.*")));
        } finally {
            machine.destroy().toCompletableFuture().get();
        }
        String output = Files.readString(log);
        assertTrue(output.contains("disk mapped=512 bytes=51200 volume=abababababababab"), output);
        assertTrue(output.contains("disk_errors=0") && !output.contains("error disk"), output);
    }
}
