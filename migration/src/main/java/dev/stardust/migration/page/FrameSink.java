package dev.stardust.migration.page;

import org.agrona.DirectBuffer;

/** Receives the encoded frames of a migration's page stream, in order. */
@FunctionalInterface
public interface FrameSink {
    /**
     * Accepts one frame. Blocks until the buffer may be reused, which applies back pressure. An exception stops the
     * sender.
     */
    void accept(DirectBuffer buffer, int offset, int length);
}
