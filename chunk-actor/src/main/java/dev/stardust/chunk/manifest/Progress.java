package dev.stardust.chunk.manifest;

/** Receives the progress of a long operation. It is called frequently, on the thread that does the work. */
@FunctionalInterface
public interface Progress {
    Progress NONE = (done, total) -> {};

    /** {@code done} of {@code total} bytes are done. */
    void bytes(long done, long total);
}
