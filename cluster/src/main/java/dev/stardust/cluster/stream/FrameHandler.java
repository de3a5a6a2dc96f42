package dev.stardust.cluster.stream;

import org.agrona.DirectBuffer;

/** Handles the frames of a {@link StreamReceiver}, on the thread that polls it. */
@FunctionalInterface
public interface FrameHandler {
    /**
     * Handles a validated data frame.
     *
     * @param buffer valid only during the call
     * @return false to get the same frame again at the next poll, which applies back pressure to the sender
     */
    boolean onFrame(DirectBuffer buffer, int offset, int length);

    /** Handles the peer's receipt for the stream in the opposite direction. */
    default void onReceipt(StreamReceipt receipt) {}
}
