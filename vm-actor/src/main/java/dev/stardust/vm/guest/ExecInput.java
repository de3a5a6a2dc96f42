package dev.stardust.vm.guest;

/**
 * Input for the command of an exec or attach session.
 *
 * @param bytes data for standard input; may be empty
 * @param end whether to close standard input
 * @param signal a signal to send, or 0
 * @param columns the terminal's new width, or 0 if its size is unchanged
 * @param rows the terminal's new height, or 0 if its size is unchanged
 */
public record ExecInput(byte[] bytes, boolean end, int signal, int columns, int rows) {}
