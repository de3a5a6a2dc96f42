package dev.stardust.vm.guest.agent;

/**
 * Receives the output of a guest command. It is called on the connection's thread, which all of the guest's commands
 * share, so it must not block. Acknowledge output with {@link Execution#consumed}; otherwise that command, and only
 * that one, blocks.
 */
public interface OutputListener {
    /** Receives standard output or terminal output. */
    void output(byte[] bytes);

    /** Receives standard error. */
    void errors(byte[] bytes);
}
