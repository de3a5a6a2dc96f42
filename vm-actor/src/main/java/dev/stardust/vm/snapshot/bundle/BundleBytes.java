package dev.stardust.vm.snapshot.bundle;

import java.io.Closeable;
import java.io.IOException;
import java.util.Optional;

/**
 * Random read access to the bytes of a bundle, in a file or on a web server. {@code toString} names the source.
 * Thread-safe.
 */
interface BundleBytes extends Closeable {
    long size() throws IOException;

    /** Returns a text that changes whenever the bytes change, or empty if the source offers none. */
    Optional<String> version() throws IOException;

    /** Reads exactly this range, which must lie within the bundle. */
    byte[] read(long at, int length) throws IOException;
}
