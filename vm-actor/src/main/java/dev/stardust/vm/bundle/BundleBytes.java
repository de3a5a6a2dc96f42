package dev.stardust.vm.bundle;

import java.io.Closeable;
import java.io.IOException;

/** Where a bundle is read from, in any order; {@code toString} names it for people. For any thread. */
interface BundleBytes extends Closeable {
    long size() throws IOException;

    /** All of these bytes, which lie within its size. */
    byte[] read(long at, int length) throws IOException;
}
