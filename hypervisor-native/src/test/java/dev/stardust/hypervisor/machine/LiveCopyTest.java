package dev.stardust.hypervisor.machine;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import org.agrona.UnsafeApi;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests live migration without the network. Memory is copied while the guest and its disk write to it, the rest is
 * copied during a pause, and the copy is resumed. The guest verifies every page that it reads.
 */
@Tag("kvm")
class LiveCopyTest {
    /** Large enough that the guest writes to RAM above 4 GiB. */
    private static final int MEMORY_MIB = 5 << 10;

    private static final int HOPS = 8;
    private static final int ROUNDS = 4;

    @TempDir
    Path dir;

    @Test
    void liveCopyPreservesMemoryAndDisk() throws Exception {
        Files.write(dir.resolve("disk.img"), new byte[2 << 20]);
        KvmMachine machine = create(TestGuests.testGuest(dir));
        get(machine.resume());
        for (int hop = 0; hop < HOPS; hop++) {
            awaitHeartbeats(machine, heartbeats().size() + 2);
            machine = liveCopy(machine);
            get(machine.resume());
        }
        awaitHeartbeats(machine, heartbeats().size() + 2);
        get(machine.destroy());
        for (String line : Files.readAllLines(dir.resolve("serial.log"))) {
            assertTrue(!line.startsWith("error") && !line.startsWith("panic"), line);
        }
        for (String beat : heartbeats()) {
            assertTrue(beat.contains(" errors=0 ") && beat.endsWith(" disk_errors=0"), beat);
        }
        String last = heartbeats().get(heartbeats().size() - 1);
        assertTrue(!last.contains(" wrote_mib=0 ") && !last.contains(" disk_checked=0 "), last);
    }

    private KvmMachine create(Path kernel) throws IOException {
        MachineSpec spec = MachineSpec.of("live", MEMORY_MIB, dir.resolve("serial.log"))
                .withDisks(List.of(new MachineSpec.Disk("live", false)));
        if (kernel != null) {
            spec = spec.withBoot(
                    BootSpec.of(kernel, "ws_mib=8 rate_mibs=200 disk_ws_mib=1 disk_kibs=8000 hb_ms=20 tick_us=500"));
        }
        return KvmMachine.create(spec, List.of(new FileDisk(dir.resolve("disk.img"))), status -> {});
    }

    private KvmMachine liveCopy(KvmMachine from) throws Exception {
        KvmMachine to = create(null);
        DirtyBitmap dirty = DirtyBitmap.forBytes(from.memory().sizeBytes());
        from.startDirtyLog();
        from.memory().addTouched(dirty);
        for (int round = 0; round < ROUNDS; round++) {
            copy(from.memory(), to.memory(), dirty);
            from.collectDirty(dirty);
        }
        get(from.pause());
        from.collectDirty(dirty);
        copy(from.memory(), to.memory(), dirty);
        to.restoreState(get(from.saveState()));
        get(from.destroy());
        return to;
    }

    private static void copy(GuestMemory from, GuestMemory to, DirtyBitmap dirty) {
        dirty.forEachRun((first, count) -> {
            long at = first << DirtyBitmap.PAGE_SHIFT;
            UnsafeApi.copyMemory(from.address() + at, to.address() + at, count << DirtyBitmap.PAGE_SHIFT);
        });
        dirty.clear();
    }

    /** Returns only complete lines, because a machine may be stopped in the middle of one. */
    private List<String> heartbeats() throws IOException {
        return Files.readString(dir.resolve("serial.log"))
                .lines()
                .filter(line -> line.matches("hb .* disk_errors=\\d+"))
                .toList();
    }

    private void awaitHeartbeats(KvmMachine machine, int count) {
        eventually("the guest sends heartbeats", () -> {
            MachineStatus status = machine.statusNow();
            assertEquals(Phase.RUNNING, status.phase(), status::toString);
            return heartbeats().size() >= count;
        });
    }

    private static <T> T get(CompletionStage<T> stage) throws Exception {
        return stage.toCompletableFuture().get(240, TimeUnit.SECONDS);
    }
}
