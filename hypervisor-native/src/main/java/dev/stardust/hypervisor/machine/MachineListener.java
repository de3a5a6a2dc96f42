package dev.stardust.hypervisor.machine;

/** Receives a machine's phase changes and the device faults that its guest causes. */
@FunctionalInterface
public interface MachineListener {
    /**
     * Called when the phase or its reason changes. Calls arrive in order, one at a time, on the machine's thread. The
     * listener may call the machine's asynchronous methods, but must not wait for them.
     */
    void phaseChanged(MachineStatus status);

    /**
     * Called when a guest driver violates the virtio protocol, which stops the device until it is reset. The call runs
     * on a thread that serves the guest and must return quickly. Calls are rate-limited; {@link Machine#devices} has
     * the full count.
     *
     * @param device the device's name, such as {@code disk 0}
     * @param message a description of the violation
     */
    default void deviceFaulted(String device, String message) {}
}
