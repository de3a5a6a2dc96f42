package dev.stardust.vm.worker.protocol;

/**
 * Reports that a guest driver violated a device's protocol. The device stays stopped until the driver resets it.
 *
 * @param device the device's name, such as {@code disk 0}
 * @param message what the driver did
 */
public record DeviceFault(String vm, long epoch, String device, String message) {}
