package dev.stardust.ops.tools.copy;

import dev.stardust.vm.guest.agent.ArchiveEntry;
import dev.stardust.vm.guest.agent.ArchiveRecord;
import java.io.IOException;

/** The writing end of a copy. */
public interface Target extends AutoCloseable {
    /** Returns the entry at the target path, or null if the target is a stream. */
    ArchiveEntry place() throws IOException;

    /** Takes the next record. */
    void put(ArchiveRecord record) throws IOException;

    /** Waits for the target to finish. If no {@link ArchiveRecord#END} was sent, the copy is rolled back. */
    void finish() throws IOException;

    @Override
    default void close() {}
}
