package dev.stardust.ops.api;

import java.io.IOException;

/**
 * Blocking file I/O that is done on behalf of an API request.
 *
 * @param <T> the result type
 */
@FunctionalInterface
public interface FileTask<T> {
    T run() throws IOException;

    /** Runs the work, and reports an I/O error as {@link FileExecutor#call} does. */
    static <T> T done(FileTask<T> work) {
        return FileExecutor.call(work::run);
    }
}
