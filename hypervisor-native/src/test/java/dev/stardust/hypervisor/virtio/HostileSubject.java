package dev.stardust.hypervisor.virtio;

import dev.stardust.hypervisor.memory.GuestMemory;
import java.io.IOException;
import java.util.Random;

/**
 * A device that {@link HostileDriver} fuzzes, together with its backend. If the backend receives a request that the
 * device should have rejected, it throws an {@link AssertionError}, which stops the run.
 */
public interface HostileSubject extends AutoCloseable {
    /** Creates a subject for a machine with the given RAM. */
    @FunctionalInterface
    interface Factory {
        HostileSubject open(GuestMemory memory) throws Exception;
    }

    /** Throws an {@link AssertionError} with that text unless the condition holds. */
    static void expect(boolean condition, String otherwise) {
        if (!condition) {
            throw new AssertionError(otherwise);
        }
    }

    /** Returns the same device each time. Its transport closes it. */
    VirtioDevice device();

    /** Adds the buffers of a plausible request for a queue, with random values; at most 8 buffers. */
    void putRequest(int queue, TestChain chain, Random random);

    /** Does something that the host may do at any time, such as asking the device for a change. */
    default void disturb(Random random) {}

    /**
     * Checks that the device serves a valid request. It has been reset and set up with all its features. The rings are
     * empty, and RAM from guest address 0x5000 is free to use.
     *
     * @throws AssertionError if the request is not served
     */
    void expectService(TestGuest guest, GuestMemory memory) throws Exception;

    @Override
    void close() throws IOException;
}
