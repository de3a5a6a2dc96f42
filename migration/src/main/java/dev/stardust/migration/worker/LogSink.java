package dev.stardust.migration.worker;

import org.agrona.DirectBuffer;

/** Receives the pieces of a migrating guest's serial log, in order. */
interface LogSink {
    /** Takes the first {@code bytes} of the buffer as the log's content at offset {@code at}. */
    void log(long at, DirectBuffer buffer, int bytes);

    /** Starts a new, empty log, because the log was rotated. */
    void logReset();
}
