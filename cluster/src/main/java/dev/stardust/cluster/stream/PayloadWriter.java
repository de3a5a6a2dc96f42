package dev.stardust.cluster.stream;

import org.agrona.MutableDirectBuffer;

/** Writes a frame's payload straight into the stream's buffer. */
@FunctionalInterface
public interface PayloadWriter {
    /** Writes exactly the announced number of bytes. */
    void write(MutableDirectBuffer buffer, int offset);
}
