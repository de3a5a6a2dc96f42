package dev.stardust.ops.member;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Failures;
import java.io.IOException;
import java.io.UncheckedIOException;

/**
 * Blocking file I/O that is done on behalf of an API request.
 *
 * @param <T> the result type
 */
@FunctionalInterface
public interface FileWork<T> {
    T run() throws IOException;

    /**
     * Runs the work. An I/O error becomes a {@code REFUSED} error, because the user must fix the file. A full disk is
     * passed on, so that it gets the common message.
     */
    static <T> T done(FileWork<T> work) {
        try {
            return work.run();
        } catch (IOException e) {
            if (Failures.diskFull(e)) {
                throw new UncheckedIOException(e);
            }
            throw new ClusterException(ErrorCode.REFUSED, e.getMessage() == null ? e.toString() : e.getMessage());
        }
    }
}
