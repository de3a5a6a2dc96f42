package dev.stardust.vm.state;

/**
 * The value of {@code resizes/VM}: a change of a VM's size or devices that its host has not confirmed yet. It reserves
 * the new resources and locks the VM, while the VM's entry still holds the old ones.
 *
 * @param id the id by which clients follow the change
 * @param wanted the VM's entry after the change
 * @param timeoutS how long the guest may take for each step
 */
public record ResizeEntry(String id, VmEntry wanted, int timeoutS) {
    public static final int DEFAULT_TIMEOUT_S = 30;

    /** The end of the error for a change that needs a restart. It may be followed by {@code (add OPTIONS)}. */
    public static final String RESTART_ADVICE = "Stop the VM, repeat the change, and start the VM again";
}
