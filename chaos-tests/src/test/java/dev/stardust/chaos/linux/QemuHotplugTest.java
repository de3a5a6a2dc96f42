package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.await;
import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import dev.stardust.chaos.External;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.lab.LabLinux;
import dev.stardust.chaos.linux.HotplugMachine.GrowingDisk;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.hypervisor.machine.MachineSpec;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.TouchedPages;
import dev.stardust.hypervisor.ratelimit.Rate;
import dev.stardust.hypervisor.ratelimit.RateLimit;
import dev.stardust.vm.spec.device.Nic;
import dev.stardust.vm.spec.device.QemuPart;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Changes the hardware of Linux under QEMU, and moves the guest to a new QEMU after each kind of change. */
@Tag("linux-portable")
@Tag("soak")
class QemuHotplugTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final int BOOT_PAGES = HotplugMachine.BOOT_MIB * 256;
    private static final String FILL = "for i in $(seq 20); do cat /bin/busybox; done >/tmp/data; md5sum /tmp/data";

    private static HotplugMachine.Saved booted;

    @TempDir
    Path work;

    private final HotplugMachine.Config config = new HotplugMachine.Config();
    private HotplugMachine vm;

    @BeforeAll
    static void boot(@TempDir Path directory) throws IOException {
        booted = HotplugMachine.boot(directory, new HotplugMachine.Config()).save();
    }

    @AfterEach
    void destroy() {
        if (vm != null) {
            vm.close();
        }
    }

    /** The last vCPUs find no free region in the translation cache unless it is flushed. */
    @Test
    void addsEveryPossibleCpu() throws Exception {
        vm = booted.restore(work, config, false);
        for (int cpu = 1; cpu < 8; cpu++) {
            vm.hotplug.addCpu(cpu);
            vm.await("echo 1 >/sys/devices/system/cpu/cpu" + cpu + "/online");
        }
        assertEquals("0-7", vm.shell("cat /sys/devices/system/cpu/online"));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void addedMemoryIsTrackedRestoredAndReturned(boolean clone) throws Exception {
        vm = booted.restore(work, config, clone);
        vm.machine.startDirtyLog();
        resize(0, 256);
        dirtyAddedMib();
        String sum = vm.shell(FILL);
        assertTrue(dirtyAddedMib() >= 30);
        assertTrue(dirtyAddedMib() < 10);
        vm = vm.restored(config, clone);
        assertEquals(256, vm.hotplug.pluggedMib(0));
        assertEquals(sum, vm.shell("md5sum /tmp/data"));
        vm.shell("dd if=/dev/zero of=/tmp/more bs=1M count=160; rm /tmp/more");
        long before = residentMib();
        resize(0, 0);
        assertTrue(residentMib() < before - 100);
        vm = vm.restored(config, !clone);
        assertEquals(sum, vm.shell("md5sum /tmp/data"));
    }

    @Test
    void aRegionOfTheBootIsClosedUntilTheFirstGrowth() throws Exception {
        var unused = config.slot(MachineLayout.memoryDevice(0));
        MachineLayout ungrown = config.layout;
        HotplugMachine.Saved saved = HotplugMachine.boot(work, config).save();
        String write = "rmmod virtio_mem; devmem " + ungrown.regionAddress(HotplugMachine.BOOT_MIB, 0) + " 32 1";
        vm = saved.restore(work, config, true);
        assertThrows(AssertionError.class, () -> vm.shell(write));
        assertEquals(Phase.FAILED, vm.machine.statusNow().phase());
        vm.close();

        vm = saved.restore(work, config, false);
        readHostDirectoryIntoAddedMemory();
        vm.close();

        config.layout = ungrown;
        vm = saved.restore(work, config, true);
        vm.machine.startDirtyLog();
        resize(0, 256);
        dirtyAddedMib();
        String sum = vm.shell(FILL);
        assertTrue(dirtyAddedMib() >= 30);

        // A state that is saved during a shrink has memory that is no longer requested.
        config.layout = ungrown;
        vm = vm.restored(config, true).restored(config, false);
        assertEquals(sum, vm.shell("md5sum /tmp/data"));
    }

    @Test
    void balloonIsIndependentOfAddedMemory() throws Exception {
        vm = booted.restore(work, config, false);
        resize(0, 128);
        assertEquals(0, vm.hotplug.balloonMib());
        attach(QemuPart.of("balloon", "-device", "virtio-balloon-pci,id=balloon")
                .told((monitor, numbers) -> monitor.execute(
                        "balloon", JsonNodeFactory.instance.objectNode().put("value", numbers[0]))));
        await(vm.machine.tell("balloon", (HotplugMachine.BOOT_MIB - 32L) << 20));
        eventually("the balloon has inflated", () -> vm.hotplug.balloonMib() == 32);
        vm = vm.restored(config, true);
        assertEquals(32, vm.hotplug.balloonMib());
    }

    @Test
    void disksAttachGrowAndDetach() throws Exception {
        vm = booted.restore(work, config, false);
        GrowingDisk first = attachDisk("first", false, RateLimit.NONE);
        GrowingDisk second = attachDisk("second", false, new RateLimit(Rate.perSecond(50 << 20), Rate.UNLIMITED));
        vm.await("grep second /sys/block/vdb/serial");
        for (int mib = 2; mib <= 3; mib++) {
            first.size = (long) mib << 20;
            second.size = first.size;
            vm.hotplug.diskGrew("first");
            vm.hotplug.diskGrew("second");
            vm.await("grep " + mib * 2048 + " /sys/block/vda/size && grep " + mib * 2048 + " /sys/block/vdb/size");
        }
        vm.shell("echo tail | dd of=/dev/vdb bs=1M seek=2 conv=fsync");
        assertEquals("tail", second.bytes.getStringWithoutLengthAscii(2 << 20, 4));
        detach("first");
        vm = vm.restored(config, true);
        assertEquals("tail", vm.shell("dd if=/dev/vdb bs=512 skip=4096 count=1 iflag=direct 2>/dev/null | head -1"));
        detach("second");
    }

    @Test
    void everySlotIsUsable() throws Exception {
        vm = booted.restore(work, config, false);
        for (int i = 0; i < MachineLayout.SLOTS; i++) {
            attachDisk("d" + i, true, RateLimit.NONE);
            vm.await("set -- /sys/block/*; [ -e $1 -a $# = " + (i + 1) + " ]");
        }
        assertEquals(MachineLayout.SLOTS, await(vm.machine.devices()).size());
    }

    @Test
    void diskThatIsEjectedTooLateIsOfferedAgain() throws Exception {
        vm = booted.restore(work, config, false);
        attachDisk("late", false, RateLimit.NONE);
        vm.await("grep late /sys/block/vda/serial");
        vm.shell("echo mask >/sys/firmware/acpi/interrupts/gpe01");
        assertFalse(vm.hotplug.remove("late", Duration.ofMillis(100)));
        assertFalse(vm.hotplug.remove("late", Duration.ofMillis(100)));
        vm = vm.restored(config, true);
        vm.shell("dmesg -c >/dev/null; echo unmask >/sys/firmware/acpi/interrupts/gpe01");
        vm.await("dmesg | grep vda && grep late /sys/block/vda/serial");
        detach("late");
    }

    @Test
    void interfacesPublishPortsAndSurviveTheRemovalOfAnother() throws Exception {
        vm = booted.restore(work, config, false);
        attach(Nic.madeUp(0, null, 1500, List.of()).ofQemu(0));
        InetAddress loopback = InetAddress.getLoopbackAddress();
        int port;
        QemuPart nic;
        try (ServerSocket busy = new ServerSocket(0, 1, loopback)) {
            port = busy.getLocalPort();
            nic = Nic.madeUp(1, null, 1500, List.of())
                    .ofQemu(1)
                    .forwards(List.of("net-1 tcp:127.0.0.1:" + port + "-:80"));
            assertThrows(MachineException.class, () -> vm.hotplug.addDevice(1, nic));
        }
        attach(nic);
        vm.await("ifconfig eth1 10.0.2.15 netmask 255.255.255.0");
        vm.shell("nc -l -p 80 -e echo hello &");
        vm.await("netstat -ltn | grep :80");
        try (Socket client = new Socket(loopback, port)) {
            client.setSoTimeout(60_000);
            assertEquals('h', client.getInputStream().read());
        }
        detach("network 0");
        vm = vm.restored(config, true);
        vm.await("arping -c 1 -I eth1 10.0.2.2");
        detach("network 1");
        new ServerSocket(port, 1, loopback).close();
    }

    @Test
    void hostDirectoryReadsIntoAddedMemory() throws Exception {
        vm = booted.restore(work, config, false);
        readHostDirectoryIntoAddedMemory();
    }

    private void readHostDirectoryIntoAddedMemory() throws Exception {
        Path shared = Files.createDirectory(work.resolve("shared"));
        Path socket = vm.directory.resolve("fs.sock");
        Process daemon = new ProcessBuilder(
                        "/usr/lib/qemu/virtiofsd", "--socket-path=" + socket, "-f", "-o", "source=" + shared)
                .start();
        try {
            eventually("virtiofsd listens", () -> Files.exists(socket));
            vm.machine.startDirtyLog();
            attach(new dev.stardust.vm.spec.device.SharedDirectory("fs0", "fs.sock").ofQemu());
            assertTrue(vm.machine.logsByHash());
            vm.await("mount -t virtiofs fs0 /mnt");
            assertEquals(HotplugMachine.BOOT_MIB, mappedRamMib(daemon), "the guest could write to unplugged memory");
            resize(0, 128);
            assertEquals(HotplugMachine.BOOT_MIB + config.layout.headroomMib(), mappedRamMib(daemon));
            Files.copy(LabLinux.prepare(LabCache.ofUser()).busybox(), shared.resolve("file"));
            assertEquals("same", vm.shell("cmp /mnt/file /bin/busybox && echo same; umount /mnt"));
            assertTrue(dirtyAddedMib() >= 1);
            detach("fs0");
            vm = vm.restored(config, true);
            assertEquals("alive", vm.shell("echo alive"));
        } finally {
            External.kill(daemon);
        }
    }

    /** Returns how far virtiofsd has mapped the RAM's file. It maps each region from the start of that file. */
    private static long mappedRamMib(Process daemon) throws IOException {
        long pid = daemon.children().findFirst().orElseThrow().pid();
        return Files.readAllLines(Path.of("/proc/" + pid + "/maps")).stream()
                .filter(line -> line.contains(" rw-s "))
                .map(line -> line.split("[- ]"))
                .mapToLong(range -> (Long.parseLong(range[1], 16) - Long.parseLong(range[0], 16)) >> 20)
                .max()
                .orElseThrow();
    }

    private void resize(int node, int mib) {
        String device = MachineLayout.memoryDevice(node);
        if (!config.layout.slots().containsKey(device)) {
            vm.hotplug.addMemoryDevice(node, config.slot(device));
        }
        vm.hotplug.requestMemory(node, mib);
        config.layout = config.layout.withAddedMib(node, mib);
        eventually("the guest has plugged " + mib + " MiB", () -> vm.hotplug.pluggedMib(node) == mib);
    }

    private GrowingDisk attachDisk(String serial, boolean readOnly, RateLimit limit) {
        MachineSpec.Disk disk = new MachineSpec.Disk(serial, readOnly, limit);
        GrowingDisk backend = new GrowingDisk();
        vm.hotplug.addDisk(config.slot(serial), disk, backend);
        config.disks.put(disk, backend);
        return backend;
    }

    private void attach(QemuPart part) {
        vm.hotplug.addDevice(config.slot(part.name()), part);
        config.parts.add(part);
    }

    private void detach(String device) {
        assertTrue(vm.hotplug.remove(device, TIMEOUT));
        config.layout = config.layout.withoutDevice(device);
        config.disks.keySet().removeIf(disk -> disk.serial().equals(device));
        config.parts.removeIf(part -> part.name().equals(device));
    }

    private long dirtyAddedMib() {
        DirtyBitmap dirty = DirtyBitmap.forBytes(vm.machine.memory().sizeBytes());
        vm.machine.collectDirty(dirty);
        return LongStream.range(BOOT_PAGES, dirty.pages()).filter(dirty::get).count() / 256;
    }

    /** Returns the data in the RAM's file, or QEMU's resident memory for a clone. */
    private long residentMib() throws IOException {
        GuestMemory memory = vm.machine.memory();
        if (memory.file() < 0) {
            return Long.parseLong(Files.readString(Path.of("/proc/" + vm.machine.processId() + "/statm"))
                            .split(" ", -1)[1])
                    / 256;
        }
        DirtyBitmap data = DirtyBitmap.forBytes(memory.sizeBytes());
        TouchedPages.ofFile(memory.file(), memory.sizeBytes(), data);
        return data.cardinality() / 256;
    }
}
