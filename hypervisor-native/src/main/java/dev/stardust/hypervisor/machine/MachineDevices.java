package dev.stardust.hypervisor.machine;

import static dev.stardust.hypervisor.machine.MachineException.require;

import dev.stardust.hypervisor.boot.AcpiPlatform.VirtioSlot;
import dev.stardust.hypervisor.kvm.KvmVm;
import dev.stardust.hypervisor.libc.EventFd;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.MemoryRegion;
import dev.stardust.hypervisor.memory.SharedWindow;
import dev.stardust.hypervisor.platform.Bus;
import dev.stardust.hypervisor.ratelimit.Rate;
import dev.stardust.hypervisor.ratelimit.RateLimit;
import dev.stardust.hypervisor.ratelimit.RateLimiter;
import dev.stardust.hypervisor.virtio.MmioSlot;
import dev.stardust.hypervisor.virtio.MmioTransport;
import dev.stardust.hypervisor.virtio.QueueWorker;
import dev.stardust.hypervisor.virtio.VirtioDevice;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.hypervisor.virtio.blk.BlockDevice;
import dev.stardust.hypervisor.virtio.blk.BlockSettings;
import dev.stardust.hypervisor.virtio.blk.ChunkWindow;
import dev.stardust.hypervisor.virtio.blk.SpaceWatch;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import java.util.stream.IntStream;

/**
 * Attaches and manages a machine's virtio devices. Each device has a slot with a fixed MMIO address and interrupt.
 * Requests are served on queue worker threads, not on vCPU threads.
 */
final class MachineDevices implements AutoCloseable {
    /** In place of a slot number: the device cannot be removed, and takes the next slot after the hotplug slots. */
    static final int FIXED = -1;

    /** Further devices share these interrupt lines. */
    private static final int LINES = 16;

    private static final long FIRST_ADDRESS = 0xd000_0000L;
    private static final int FIRST_GSI = 5;
    private static final int NOTIFY_WIDTH = 4;

    /**
     * Limits fault reports to a burst of four and then one per second, because a guest can cause faults at any rate.
     */
    private static final RateLimit FAULT_REPORT_LIMIT = new RateLimit(Rate.UNLIMITED, new Rate(1, 4, 0));

    private final BiConsumer<String, String> faults;
    private final GuestMemory memory;
    private final KvmVm vm;
    private final Bus bus;
    private final SpaceWatch space;
    private final int diskQueues;
    private final int hotplugSlots;
    private final List<MmioSlot> registers = new ArrayList<>();
    private final List<Plugged> plugged = new ArrayList<>();

    /** The backends of the attached disks by slot. */
    private final Map<Integer, BlockBackend> backends = new TreeMap<>();

    private final ChunkWindow chunkWindow = new ChunkWindow(window -> expose(MemorySlots.CHUNK_WINDOW, window));
    private boolean running;
    private boolean closing;

    /** An attached device. Its key is its name, or the serial number of a disk. */
    private record Plugged(
            int slot, String key, String name, VirtioDevice device, MmioTransport transport, Resources resources) {}

    /**
     * Creates an empty device set.
     *
     * @param faults receives the device's name and the driver error that stopped it
     */
    MachineDevices(MachineSpec spec, MachineCore core, Bus bus, BiConsumer<String, String> faults, SpaceWatch space) {
        this.faults = faults;
        this.bus = bus;
        this.space = space;
        memory = core.memory();
        vm = core.vm();
        diskQueues = spec.vcpus();
        hotplugSlots = spec.layout() == null ? 0 : MachineLayout.SLOTS;
        while (registers.size() < hotplugSlots) {
            addSlot();
        }
    }

    private int addSlot() {
        int index = registers.size();
        registers.add(new MmioSlot());
        bus.add(slot(index).address(), MmioTransport.SIZE, registers.get(index));
        return index;
    }

    /** Attaches a device to a free slot. {@link #FIXED} is allowed only before the machine runs. */
    void plug(int slot, DevicePart part) {
        attach(slot, part.name(), part.name(), part.device());
    }

    /** Like {@link #plug}, for a disk. This class never closes the backend. */
    void plugDisk(int slot, MachineSpec.Disk disk, BlockBackend backend) {
        int number = 0;
        while (named("disk " + number).isPresent()) {
            number++;
        }
        BlockSettings settings = new BlockSettings(disk.serial(), disk.readOnly(), diskQueues, disk.limit());
        BlockDevice device = new BlockDevice(backend, settings, space, chunkWindow);
        backends.put(attach(slot, disk.serial(), "disk " + number, device), backend);
    }

    private int attach(int wantedSlot, String key, String name, VirtioDevice device) {
        int index = wantedSlot == FIXED ? addSlot() : wantedSlot;
        Resources resources = new Resources();
        try {
            EventFd interrupt = resources.add(new EventFd());
            RateLimiter told = new RateLimiter(FAULT_REPORT_LIMIT, System::nanoTime);
            MmioTransport transport = resources.add(new MmioTransport(device, memory, interrupt, message -> {
                if (told.take(0) == 0) {
                    faults.accept(name, message);
                }
            }));
            if (device.window() != null) {
                resources.add(addWindow(index, device.window()));
            }
            vm.addIrqfd(interrupt.fd(), slot(index).gsi());
            for (int queue = 0; queue < transport.queueCount(); queue++) {
                resources.add(routeNotifications(index, queue, transport.notifyFd(queue)));
            }
            QueueWorker worker = QueueWorkers.take();
            worker.attach(transport);
            resources.add(() -> worker.detach(transport));
            Plugged added = new Plugged(index, key, name, device, transport, resources);
            expose(added);
            plugged.add(added);
            return index;
        } catch (RuntimeException e) {
            resources.closeAfter(e);
            throw e;
        }
    }

    /** Shows a device's window to the guest and to all devices, until the result is closed. */
    private AutoCloseable addWindow(int index, SharedWindow window) {
        MemoryRegion region = window.region();
        expose(MemorySlots.FIRST_WINDOW + index, window);
        return () -> {
            memory.removeWindow(window);
            if (!closing) {
                vm.setMemory(
                        MemorySlots.FIRST_WINDOW + index,
                        region.slice(region.guestAddress(), region.guestAddress()),
                        false);
                if (running) {
                    pause(); // Another device may still be reading the window, which is unmapped next.
                    resume();
                }
            }
        };
    }

    private AutoCloseable routeNotifications(int index, int queue, EventFd to) {
        long address = slot(index).address() + MmioTransport.NOTIFY_OFFSET;
        vm.addIoeventfd(to.fd(), address, NOTIFY_WIDTH, queue);
        return () -> {
            if (!closing) { // Each removal waits for the kernel, and closing the VM removes them all.
                vm.removeIoeventfd(to.fd(), address, NOTIFY_WIDTH, queue);
            }
        };
    }

    private void expose(int memorySlot, SharedWindow window) {
        vm.setMemory(memorySlot, window.region(), false);
        memory.addWindow(window);
    }

    private void expose(Plugged device) {
        if (running) {
            device.transport().resume();
        }
        registers.get(device.slot()).attach(device.transport());
    }

    /** Throws unless a device with this key can be attached to this hotplug slot. */
    void requireFree(int slot, String key) {
        require(freeSlots().containsKey(slot), "device slot " + slot + " is in use or does not exist");
        require(plugged.stream().noneMatch(p -> p.key().equals(key)), key + " is already attached");
    }

    /** Detaches and closes a device, unless a driver uses it. A disk stays attached if it cannot be flushed. */
    boolean unplugIfReleased(String key) {
        Plugged device = find(key);
        if (!registers.get(device.slot()).detachIfReleased()) {
            return false;
        }
        device.transport().pause();
        try {
            if (backends.containsKey(device.slot())) {
                backends.get(device.slot()).flush();
            }
        } catch (IOException | RuntimeException e) {
            expose(device);
            throw new MachineException("the disk stays attached because its flush failed: " + e.getMessage(), e);
        }
        device.device().reset(); // A driver that gave up has not reset the device.
        backends.remove(device.slot());
        plugged.remove(device);
        device.resources().close();
        return true;
    }

    private Plugged find(String key) {
        return plugged.stream()
                .filter(p -> p.key().equals(key))
                .findFirst()
                .orElseThrow(() -> new MachineException("it has no device " + key));
    }

    VirtioDevice withKey(String key) {
        return find(key).device();
    }

    int slotOf(String key) {
        return find(key).slot();
    }

    List<VirtioDevice> all() {
        return plugged.stream().map(Plugged::device).toList();
    }

    List<BlockBackend> backends() {
        return List.copyOf(backends.values());
    }

    /** Fixed devices take the lines from the bottom and hotplug slots from the top, so that few share a line. */
    private VirtioSlot slot(int index) {
        int line = index < hotplugSlots ? LINES - 1 - index % LINES : (index - hotplugSlots) % LINES;
        return new VirtioSlot(FIRST_ADDRESS + (long) index * MmioTransport.SIZE, MmioTransport.SIZE, FIRST_GSI + line);
    }

    /** Returns the slots in use, in the order in which they were filled. The guest names devices in this order. */
    List<VirtioSlot> slots() {
        return plugged.stream().map(p -> slot(p.slot())).toList();
    }

    SortedMap<Integer, VirtioSlot> freeSlots() {
        SortedMap<Integer, VirtioSlot> free = new TreeMap<>();
        IntStream.range(0, hotplugSlots).forEach(index -> free.put(index, slot(index)));
        plugged.forEach(p -> free.remove(p.slot()));
        return free;
    }

    /** Returns the slots of the devices with the given virtio device id, in order. */
    List<VirtioSlot> slotsOf(int deviceId) {
        return plugged.stream()
                .filter(p -> p.device().deviceId() == deviceId)
                .map(p -> slot(p.slot()))
                .toList();
    }

    /** Finds a device by name. */
    Optional<VirtioDevice> named(String name) {
        return plugged.stream()
                .filter(p -> p.name().equals(name))
                .map(Plugged::device)
                .findFirst();
    }

    List<DeviceReport> reports() {
        return plugged.stream()
                .map(p -> new DeviceReport(
                        p.name(),
                        p.transport().stopped(),
                        p.transport().faults(),
                        p.transport().lastFault(),
                        p.device().metrics()))
                .toList();
    }

    /** Resumes request processing, starting with the pending requests. */
    void resume() {
        running = true;
        plugged.forEach(p -> p.transport().resume());
    }

    /** Waits for in-flight requests to finish, and stops request processing. */
    void pause() {
        running = false;
        plugged.forEach(p -> p.transport().pause());
    }

    void save(StateWriter out) {
        plugged.forEach(
                p -> out.add(StateSection.VIRTIO, p.slot(), p.transport().save()));
    }

    void restore(StateReader in) {
        plugged.forEach(p -> p.transport().restore(in.bytes(StateSection.VIRTIO, p.slot())));
    }

    @Override
    public void close() {
        closing = true;
        Resources all = new Resources();
        all.add(chunkWindow);
        plugged.forEach(p -> all.add(p.resources()));
        all.close();
    }
}
