package dev.stardust.vm.worker.qemu;

import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.Resources;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * A removable vCPU or device with its backends. QEMU cannot cancel a removal, and a guest can eject a device at any
 * time. The backends therefore stay until a removal has succeeded, so that the device can be offered again.
 */
final class PluggedDevice {
    private final List<QemuOption> backends;
    private final QemuOption device;
    private volatile CompletableFuture<Void> ejected = new CompletableFuture<>();

    /** Whether a removal waits for the guest. */
    private boolean removing;

    /** @param options the backends, followed by one device */
    PluggedDevice(List<QemuOption> options) {
        backends = new ArrayList<>(options.subList(0, options.size() - 1));
        device = options.get(options.size() - 1);
    }

    /** Creates the backends, runs {@code prepare} and adds the device. A failure leaves nothing behind. */
    void attach(Monitor monitor, Runnable prepare) {
        Resources undo = new Resources();
        try {
            for (QemuOption backend : backends) {
                backend.add(monitor);
                undo.add(() -> backend.delete(monitor));
            }
            prepare.run();
            device.add(monitor);
        } catch (MachineException e) {
            undo.closeAfter(e);
            throw e;
        }
    }

    /** Handles a DEVICE_DELETED event on the monitor's thread. Returns whether this device has just been ejected. */
    boolean onEjected(String id) {
        return id.equals(device.id()) && ejected.complete(null);
    }

    /** Asks the guest to eject the device. The result completes when the guest has done so. */
    CompletableFuture<Void> startRemoval(Monitor monitor) {
        try {
            device.delete(monitor);
        } catch (MachineException e) {
            if (!ejected.isDone() && !e.getMessage().contains("already in the process of unplug")) {
                throw e;
            }
        }
        removing = true;
        return ejected.copy();
    }

    /** Deletes the backends if the guest has ejected the device, and returns whether it has. */
    boolean finishRemoval(Monitor monitor) {
        removing = ejected.isDone();
        for (int i = backends.size() - 1; removing && i >= 0; i--) {
            backends.get(i).delete(monitor);
            backends.remove(i);
        }
        return removing;
    }

    /** Adds the device again if the guest has ejected it outside a removal. */
    void offerAgain(Monitor monitor) {
        if (!removing && ejected.isDone()) {
            ejected = new CompletableFuture<>();
            try {
                device.add(monitor);
            } catch (MachineException e) {
                ejected.complete(null);
                throw e;
            }
        }
    }

    /** Replaces the first backend. {@code switchOver} makes its user refer to the new one. */
    void replaceBackend(Monitor monitor, QemuOption replacement, Runnable switchOver) {
        replacement.add(monitor);
        QemuOption obsolete = replacement;
        try {
            switchOver.run();
            obsolete = backends.set(0, replacement);
        } finally {
            obsolete.delete(monitor);
        }
    }
}
