package dev.stardust.ops.member;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Failures;
import java.io.IOException;
import java.io.UncheckedIOException;

/**
 * What a request has done with files.
 *
 * @param <T> what comes of it
 */
@FunctionalInterface
public interface FileWork<T> {
    T run() throws IOException;

    /** What is wrong with a file is for its user to mend; a full disk is told as everywhere. */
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
