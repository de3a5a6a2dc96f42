package dev.stardust.ops.api;

/**
 * Input for a VM's console.
 *
 * @param session a name that no other session has
 * @param serial whether to use the serial port even if the VM has a virtio console
 * @param bytes the typed bytes; may be empty
 * @param columns the terminal's width if its size has changed, else 0
 * @param rows the terminal's height if its size has changed, else 0
 * @deprecated Belongs to {@link NodeOperations}. Use {@code Guests.Typed}.
 */
@Deprecated
public record ConsoleInput(String session, boolean serial, byte[] bytes, int columns, int rows) {}
