package dev.stardust.hypervisor.virtio;

/**
 * Is notified when a guest driver violates the virtio protocol, which stops the device until it is reset. It is called
 * once per stop.
 */
@FunctionalInterface
public interface FaultListener {
    /** Called on a vCPU or queue worker thread. Must return quickly and must not throw. */
    void onFault(String message);
}
