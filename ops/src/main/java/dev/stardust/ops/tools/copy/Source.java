package dev.stardust.ops.tools.copy;

import dev.stardust.vm.guest.agent.ArchiveRecord;
import java.io.IOException;

/**
 * The reading end of a copy. The first entry is the copied item itself, with an empty path; a directory's contents
 * follow it.
 */
public interface Source extends AutoCloseable {
    /** The next record, up to {@link ArchiveRecord#END}. */
    ArchiveRecord next() throws IOException;

    /** Call after the END record. Fails if the source was incomplete. */
    default void finish() throws IOException {}

    /** Cancels the source, even if it is blocked. */
    default void stop() {}

    @Override
    default void close() {
        stop();
    }
}
