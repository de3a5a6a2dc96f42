package dev.stardust.hypervisor.machine;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.OpenFlags;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.PluggedBlocks;
import dev.stardust.hypervisor.memory.SharedWindow;
import dev.stardust.hypervisor.platform.HotplugController;
import dev.stardust.hypervisor.ratelimit.RateLimit;
import dev.stardust.hypervisor.virtio.MmioTransport;
import dev.stardust.hypervisor.virtio.TestChain;
import dev.stardust.hypervisor.virtio.mem.HostileMemory;
import dev.stardust.hypervisor.virtio.pmem.PmemDevice;
import dev.stardust.hypervisor.virtio.rng.RngDevice;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BooleanSupplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.agrona.UnsafeApi;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests hotplug with a guest that performs any access that the test asks for, as a hostile guest could. */
@Tag("kvm")
class KvmHotplugTest {
    private static final int MEMORY_MIB = 8;
    private static final MachineLayout LAYOUT = new MachineLayout(4, List.of(0), 128, List.of(0), Map.of());
    private static final long REGION = LAYOUT.regionAddress(MEMORY_MIB, 0);
    private static final long BLOCK = PluggedBlocks.BLOCK_BYTES;
    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    // As in proxy.S.
    private static final long MAILBOX = 0x20_0000;
    private static final int LOAD = 1;
    private static final int STORE = 2;
    private static final int IN = 3;
    private static final int OUT = 4;
    private static final int INCREMENT = 5;

    /** The virtual address at which the guest sees the region. */
    private static final long WINDOW = 1 << 30;

    private static final long WINDOW_PAGE_DIRECTORY = 0xc000;
    private static final long SLOT_0 = 0xd000_0000L;
    private static final long DEVICE_ID = SLOT_0 + 8;
    private static final long STATUS = SLOT_0 + 0x70;
    private static final int PRESENT_CPUS = HotplugController.BASE + 4;
    private static final int INSERTED_CPUS = HotplugController.BASE + 8;
    private static final int EJECT = HotplugController.BASE + 12;
    private static final int QUEUE = 0x30_0000;
    private static final int AVAILABLE = QUEUE + 0x100;
    private static final int USED = QUEUE + 0x200;
    private static final int DATA = QUEUE + 0x300;

    @TempDir
    Path dir;

    private final List<KvmMachine> machines = new ArrayList<>();
    private KvmMachine machine;
    private Hotplug<DevicePart> hotplug;

    @BeforeEach
    void boot() throws Exception {
        machine = create(spec(LAYOUT).withBoot(BootSpec.of(TestGuests.build("proxy", dir), "")), List.of());
        hotplug = machine.hotplug();
        for (long block = 0; block < 8; block++) {
            machine.memory().putU64(WINDOW_PAGE_DIRECTORY + 8 * block, (REGION + block * BLOCK) | 0x83);
        }
        get(machine.resume());
    }

    @AfterEach
    void destroyAll() {
        machines.forEach(each -> get(each.destroy()));
    }

    @Test
    void guestReachesOnlyPluggedMemory() {
        assertEquals(-1, writeAndRead(0));
        plugThreeBlocks();
        machine.startDirtyLog();
        assertEquals(
                List.of(7, 7, 7, -1),
                Stream.of(0, 1, 2, 3).map(this::writeAndRead).toList());
        offer(1, 1, 1);
        notifyAndAwait();
        DirtyBitmap dirty = DirtyBitmap.forBytes(machine.memory().sizeBytes());
        machine.collectDirty(dirty);
        assertTrue(dirty.get(page(0)) && dirty.get(page(2)), "splitting a slot keeps its dirty log");
        assertTrue(dirty.get(page(1) + 1), "unplugged pages have changed");
        assertFalse(dirty.get(page(0) + 1));

        moveTo(LAYOUT.withDevice(MachineLayout.memoryDevice(0)).withAddedMib(0, 6));
        assertEquals(4, hotplug.pluggedMib(0));
        assertEquals(
                List.of(7, -1, 7, -1),
                Stream.of(0, 1, 2, 3).map(this::writeAndRead).toList());
        DirtyBitmap held = DirtyBitmap.forBytes(machine.memory().sizeBytes());
        machine.memory().addTouched(held);
        assertEquals(page(2), held.nextSet(page(1)));
    }

    @Test
    void guestReadsASharedWindowButCannotWriteIt() throws Exception {
        SharedWindow window = new SharedWindow(REGION, 2 * BLOCK);
        int fd = Libc.open(Files.write(dir.resolve("layer"), new byte[] {42}).toString(), OpenFlags.READ_ONLY);
        window.map(0, 4096, fd, 0);
        Libc.C.close(fd);
        hotplug.addDevice(0, new DevicePart("dax", new PmemDevice(window)));
        assertEquals(
                List.of(42, 0, -1), Stream.of(0, 1, 2).map(this::writeAndRead).toList());
        assertEquals(List.of(), machine.addedMemory());
        assertTrue(hotplug.remove("dax", Duration.ZERO));
        assertEquals(-1, writeAndRead(0));
    }

    @Test
    void unpluggingLosesNoWriteToANeighbouringBlock() {
        plugThreeBlocks();
        offer(1, 1, 1);
        send(INCREMENT, WINDOW + 2 * BLOCK, 0);
        await(() -> machine.memory().getU32(MAILBOX + 24) > 0);
        machine.whilePaused(() -> {}); // Resuming serves the queue.
        await(() -> hotplug.pluggedMib(0) == 4);
        int counted = access(LOAD, WINDOW + 2 * BLOCK, 0);
        assertEquals(machine.memory().getU32(MAILBOX + 24), Integer.toUnsignedLong(counted));
    }

    @Test
    void vcpuIsRemovedOnlyIfTheGuestEjectsItInTime() {
        hotplug.addCpu(2);
        assertThrows(MachineException.class, () -> hotplug.addCpu(2));
        assertThrows(MachineException.class, () -> hotplug.addCpu(4));
        assertThrows(MachineException.class, () -> hotplug.removeCpu(0, Duration.ZERO));
        moveTo(LAYOUT.withCpus(List.of(0, 2)));
        assertEquals(0b100, access(IN, INSERTED_CPUS, 0));
        assertEquals(0, access(IN, INSERTED_CPUS, 0));

        assertFalse(hotplug.removeCpu(2, Duration.ZERO));
        access(OUT, EJECT, 0b100);
        assertEquals(0b100, access(IN, INSERTED_CPUS, 0), "a late eject offers the vCPU again");

        CompletableFuture<Boolean> removed = CompletableFuture.supplyAsync(() -> hotplug.removeCpu(2, TIMEOUT));
        await(() -> access(IN, EJECT, 0) == 0b100);
        access(OUT, EJECT, -1);
        assertTrue(get(removed));
        moveTo(LAYOUT);
        hotplug.addCpu(3);
        assertEquals(0b1001, access(IN, PRESENT_CPUS, 0));
    }

    @Test
    void deviceStaysUntilItsDriverResetsIt() {
        for (int round = 0; round < 2; round++) {
            hotplug.addDevice(0, rng(0));
            assertThrows(MachineException.class, () -> hotplug.addMemoryDevice(0, 0));
            startDriver();
            assertFalse(hotplug.remove("rng 0", Duration.ZERO));
            assertEquals(4, access(LOAD, DEVICE_ID, 0));
            access(STORE, STATUS, 0);
            assertTrue(hotplug.remove("rng 0", Duration.ZERO));
            assertEquals(0, access(LOAD, DEVICE_ID, 0));
        }
        hotplug.addMemoryDevice(0, 0);
        assertThrows(MachineException.class, () -> hotplug.remove(MachineLayout.memoryDevice(0), Duration.ZERO));
    }

    @Test
    void everySlotCanBeFilledBesideManyFixedDevices() {
        KvmMachine large = create(
                spec(LAYOUT),
                IntStream.range(30, 47).mapToObj(KvmHotplugTest::rng).toList());
        IntStream.range(0, MachineLayout.SLOTS).forEach(slot -> large.hotplug().addDevice(slot, rng(slot)));
        assertEquals(47, get(large.devices()).size());
        assertThrows(MachineException.class, () -> large.hotplug().remove("rng 30", Duration.ZERO));
    }

    @Test
    void stateLoadsOnlyWithItsLayout() {
        hotplug.addCpu(1);
        String message =
                assertThrows(MachineException.class, () -> moveTo(LAYOUT)).getMessage();
        assertTrue(message.contains("vCPUs {0, 1} of 4"), message);
        assertThrows(MachineException.class, () -> moveTo(null));
        StateReader state = new StateReader(get(machine.saveState()));
        assertEquals(
                "040000000100000080000000030000000000000002000000",
                HexFormat.of().formatHex(state.bytes(StateSection.HOTPLUG, 0)));
    }

    private MachineSpec spec(MachineLayout layout) {
        return MachineSpec.of("test", MEMORY_MIB, dir.resolve("serial.log")).withLayout(layout);
    }

    private KvmMachine create(MachineSpec spec, List<DevicePart> parts) {
        KvmMachine created = KvmMachine.create(spec, List.of(), parts, status -> {});
        machines.add(created);
        return created;
    }

    private void moveTo(MachineLayout layout) {
        get(machine.pause());
        KvmMachine next = create(spec(layout), List.of());
        next.restoreState(get(machine.saveState()));
        DirtyBitmap held = DirtyBitmap.forBytes(machine.memory().sizeBytes());
        machine.memory().addTouched(held);
        held.forEachRun((first, count) -> UnsafeApi.copyMemory(
                machine.memory().address() + (first << 12), next.memory().address() + (first << 12), count << 12));
        machine = next;
        hotplug = next.hotplug();
        get(next.resume());
    }

    private static DevicePart rng(int number) {
        return new DevicePart("rng " + number, new RngDevice(RateLimit.NONE));
    }

    private static long page(int block) {
        return ((MEMORY_MIB << 20) + block * BLOCK) / DirtyBitmap.PAGE_SIZE;
    }

    /** Negotiates VERSION_1 with the device in slot 0, and sets up a queue of two descriptors. */
    private void startDriver() {
        int[][] writes = {
            {0x24, 1},
            {0x20, 1},
            {0x70, 11},
            {0x38, 2},
            {0x80, QUEUE},
            {0x90, AVAILABLE},
            {0xa0, USED},
            {0x44, 1},
            {0x70, 15}
        };
        for (int[] write : writes) {
            access(STORE, SLOT_0 + write[0], write[1]);
        }
    }

    private void plugThreeBlocks() {
        hotplug.addMemoryDevice(0, 0);
        hotplug.requestMemory(0, 6);
        startDriver();
        offer(0, 0, 3);
        notifyAndAwait();
    }

    private void offer(int type, int block, int count) {
        GuestMemory memory = machine.memory();
        new TestChain(memory, QUEUE, DATA, DATA + 0x100)
                .readable(HostileMemory.request(type, REGION + block * BLOCK, count))
                .writable(10);
        memory.putU16Release(AVAILABLE + 2, memory.getU16(AVAILABLE + 2) + 1);
    }

    private void notifyAndAwait() {
        access(STORE, SLOT_0 + MmioTransport.NOTIFY_OFFSET, 0);
        await(() -> machine.memory().getU16Acquire(USED + 2) == machine.memory().getU16(AVAILABLE + 2));
    }

    private int writeAndRead(int block) {
        access(STORE, WINDOW + block * BLOCK, 7);
        return access(LOAD, WINDOW + block * BLOCK, 0);
    }

    private void send(int command, long address, int value) {
        machine.memory().putU64(MAILBOX + 8, address);
        machine.memory().putU32(MAILBOX + 16, value);
        machine.memory().putU16Release(MAILBOX, command);
    }

    private int access(int command, long address, int value) {
        send(command, address, value);
        await(() -> machine.memory().getU16Acquire(MAILBOX) == 0);
        return (int) machine.memory().getU32(MAILBOX + 16);
    }

    private void await(BooleanSupplier condition) {
        eventually("the guest reacts", () -> {
            assertEquals("", machine.statusNow().reason());
            return condition.getAsBoolean();
        });
    }

    private static <T> T get(CompletionStage<T> stage) {
        return stage.toCompletableFuture().join();
    }
}
