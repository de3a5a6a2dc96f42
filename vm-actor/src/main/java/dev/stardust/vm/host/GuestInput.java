package dev.stardust.vm.host;

/**
 * Input from a client for a command in a guest: data, a signal or a new terminal size.
 *
 * @param bytes data for the command's standard input, at most 64 KiB; may be empty
 * @param end whether to close standard input
 * @param signal a signal to send to the command, or 0
 * @param columns the terminal's new width, or 0 if its size is unchanged
 * @param rows the terminal's new height, or 0 if its size is unchanged
 * @param leave whether to close the session; this kills the command unless it is the VM's main command
 */
public record GuestInput(byte[] bytes, boolean end, int signal, int columns, int rows, boolean leave) {}
