package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.boot.AcpiPlatform.VirtioSlot;
import dev.stardust.hypervisor.kvm.KvmVm;
import dev.stardust.hypervisor.libc.EventFd;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.platform.Bus;
import dev.stardust.hypervisor.ratelimit.Rate;
import dev.stardust.hypervisor.ratelimit.RateLimit;
import dev.stardust.hypervisor.ratelimit.RateLimiter;
import dev.stardust.hypervisor.virtio.MmioTransport;
import dev.stardust.hypervisor.virtio.QueueWorker;
import dev.stardust.hypervisor.virtio.VirtioDevice;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.BiConsumer;
import java.util.stream.IntStream;
import org.agrona.DirectBuffer;

/**
 * Attaches and manages a machine's virtio devices. Each device has a slot with a fixed MMIO address and interrupt.
 * Requests are served on queue worker threads, not on vCPU threads.
 */
final class MachineDevices {
    /** Limited by the number of available interrupt lines. */
    static final int MAX_DEVICES = 16;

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
    private final Resources resources;
    private final List<Plugged> plugged = new ArrayList<>();

    private record Plugged(String name, VirtioDevice device, MmioTransport transport) {}

    /**
     * Creates an empty device set.
     *
     * @param faults receives the device's name and the driver error that stopped it
     * @param resources takes ownership of the resources that {@link #plug} creates
     */
    MachineDevices(BiConsumer<String, String> faults, GuestMemory memory, KvmVm vm, Bus bus, Resources resources) {
        this.faults = faults;
        this.memory = memory;
        this.vm = vm;
        this.bus = bus;
        this.resources = resources;
    }

    /** Attaches a device to the next free slot. Must be called before the machine runs. */
    void plug(String name, VirtioDevice device, QueueWorker worker) {
        int index = plugged.size();
        if (index == MAX_DEVICES) {
            throw new MachineException("a VM can have at most " + MAX_DEVICES
                    + " virtio devices. Use fewer disks, host directories or other devices");
        }
        VirtioSlot slot = slot(index);
        EventFd interrupt = resources.add(new EventFd());
        RateLimiter told = new RateLimiter(FAULT_REPORT_LIMIT, System::nanoTime);
        MmioTransport transport = resources.add(new MmioTransport(device, memory, interrupt, message -> {
            if (told.take(0) == 0) {
                faults.accept(name, message);
            }
        }));
        vm.addIrqfd(interrupt.fd(), slot.gsi());
        for (int queue = 0; queue < transport.queueCount(); queue++) {
            long notify = slot.address() + MmioTransport.NOTIFY_OFFSET;
            vm.addIoeventfd(transport.notifyFd(queue).fd(), notify, NOTIFY_WIDTH, queue);
        }
        bus.add(slot.address(), MmioTransport.SIZE, transport);
        worker.attach(transport);
        resources.add(() -> worker.detach(transport));
        plugged.add(new Plugged(name, device, transport));
    }

    private static VirtioSlot slot(int index) {
        return new VirtioSlot(FIRST_ADDRESS + (long) index * MmioTransport.SIZE, MmioTransport.SIZE, FIRST_GSI + index);
    }

    /** The slots in use, in order. */
    List<VirtioSlot> slots() {
        List<VirtioSlot> slots = new ArrayList<>();
        for (int i = 0; i < plugged.size(); i++) {
            slots.add(slot(i));
        }
        return slots;
    }

    /** Returns the slots of the devices with the given virtio device id, in order. */
    List<VirtioSlot> slotsOf(int deviceId) {
        return IntStream.range(0, plugged.size())
                .filter(i -> plugged.get(i).device().deviceId() == deviceId)
                .mapToObj(MachineDevices::slot)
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
        plugged.forEach(p -> p.transport().resume());
    }

    /** Waits for in-flight requests to finish, and stops request processing. */
    void pause() {
        plugged.forEach(p -> p.transport().pause());
    }

    void save(StateWriter out) {
        for (int i = 0; i < plugged.size(); i++) {
            out.add(StateSection.VIRTIO, i, plugged.get(i).transport().save());
        }
    }

    void restore(StateReader in) {
        for (int i = 0; i < plugged.size(); i++) {
            DirectBuffer section = in.section(StateSection.VIRTIO, i);
            byte[] state = new byte[section.capacity()];
            section.getBytes(0, state);
            plugged.get(i).transport().restore(state);
        }
    }
}
