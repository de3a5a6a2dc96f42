package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.virtio.balloon.BalloonDevice;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.hypervisor.virtio.blk.BlockDevice;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;

/** Hotplug for a {@link KvmMachine}. Other operations on the machine continue while a removal waits for the guest. */
final class KvmHotplug implements Hotplug<DevicePart> {
    private static final long POLL_NS = TimeUnit.MILLISECONDS.toNanos(5);

    private final MachineLife life;
    private final HotplugHardware hardware;
    private final Runnable resumeVcpus;

    KvmHotplug(MachineLife life, HotplugHardware hardware, Runnable resumeVcpus) {
        this.life = life;
        this.hardware = hardware;
        this.resumeVcpus = resumeVcpus;
    }

    @Override
    public void addCpu(int cpu) {
        life.operate("add vCPU " + cpu + " to", () -> {
            hardware.addCpu(cpu);
            if (life.running()) {
                resumeVcpus.run();
            }
            hardware.controller().addCpu(cpu);
        });
    }

    @Override
    public boolean removeCpu(int cpu, Duration timeout) {
        String what = "remove vCPU " + cpu + " from";
        life.operate(what, () -> hardware.requestEject(cpu));
        await(what, timeout, () -> !hardware.controller().hasCpu(cpu));
        return life.operate(what, () -> hardware.removeIfEjected(cpu));
    }

    @Override
    public void addMemoryDevice(int node, int slot) {
        add(slot, MachineLayout.memoryDevice(node), () -> hardware.plugMemoryDevice(node, slot));
    }

    @Override
    public void requestMemory(int node, int mib) {
        life.operate("resize the memory of", () -> hardware.requestMemory(node, mib));
    }

    @Override
    public int pluggedMib(int node) {
        return life.operate("read the memory size of", () -> hardware.pluggedMib(node));
    }

    @Override
    public int balloonMib() {
        return life.operate("read the balloon size of", () -> hardware.devices().all().stream()
                .mapToInt(device -> device instanceof BalloonDevice balloon
                        ? (int) (balloon.status().actualBytes() >> 20)
                        : 0)
                .sum());
    }

    @Override
    public void addDisk(int slot, MachineSpec.Disk disk, BlockBackend backend) {
        add(slot, disk.serial(), () -> hardware.devices().plugDisk(slot, disk, backend));
    }

    @Override
    public void diskGrew(String serial) {
        life.operate("grow a disk of", () -> {
            if (!(hardware.devices().withKey(serial) instanceof BlockDevice disk)) {
                throw new MachineException(serial + " is not a disk");
            }
            disk.resized();
        });
    }

    @Override
    public void addDevice(int slot, DevicePart device) {
        add(slot, device.name(), () -> hardware.devices().plug(slot, device));
    }

    private void add(int slot, String key, Runnable plug) {
        life.operate("attach " + key + " to", () -> {
            hardware.devices().requireFree(slot, key);
            plug.run();
            hardware.controller().addSlot(slot);
        });
    }

    /** Linux does not eject a virtio-mmio device, so this waits until the guest agent has unbound its driver. */
    @Override
    public boolean remove(String device, Duration timeout) {
        return await("detach " + device + " from", timeout, () -> hardware.removeIfReleased(device));
    }

    private boolean await(String what, Duration timeout, Supplier<Boolean> done) {
        long startNs = System.nanoTime();
        while (!life.operate(what, done)) {
            if (System.nanoTime() - startNs >= timeout.toNanos()
                    || Thread.currentThread().isInterrupted()) {
                return false;
            }
            LockSupport.parkNanos(POLL_NS);
        }
        return true;
    }
}
