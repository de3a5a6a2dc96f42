package dev.stardust.hypervisor.console;

import org.agrona.DirectBuffer;
import org.agrona.MutableDirectBuffer;

/**
 * The host side of a guest console, which receives the guest's output and supplies its input. Thread-safe and
 * non-blocking. A slow reader loses output, and input is buffered until the guest reads it.
 */
public interface ConsoleBackend extends AutoCloseable {
    /** Receives one byte of guest output. */
    void output(byte value);

    /** Receives guest output. */
    void output(DirectBuffer from, int offset, int length);

    /** Flushes buffered output, including an incomplete line. */
    void flush();

    /** Reads at most {@code length} bytes of buffered input and returns the count. */
    int input(MutableDirectBuffer into, int offset, int length);

    /**
     * Sets the single listener that is called, on any thread, when input arrives. It is not called for input that is
     * already buffered.
     */
    void onInput(Runnable listener);

    /** Releases the resources. Idempotent. */
    @Override
    default void close() {}
}
