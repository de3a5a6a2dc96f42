package dev.stardust.migration.page;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.vm.platform.RunsIn;
import jnr.ffi.annotations.IgnoreError;

/**
 * The binding to the native page copy and hash routines in {@code src/pages/pages.c}. It is public only because jnr-ffi
 * implements it from another class loader.
 */
@RunsIn(BOTH)
public interface PageLibrary {
    /** Copies a page and returns its mask: see {@link LinePacking}. The destination must be 16-byte aligned. */
    @IgnoreError
    long page_copy(long from, long to);

    /** See {@link KeyedHasher}. */
    @IgnoreError
    void pages_condense(long key, long pages, long count, long blocks);
}
