package dev.stardust.hypervisor.virtio;

/** Thrown when a guest driver violates the virtio protocol so badly that the device must stop until it is reset. */
public final class VirtioFaultException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    /** The message describes the driver's error. */
    public VirtioFaultException(String message) {
        super(message);
    }
}
