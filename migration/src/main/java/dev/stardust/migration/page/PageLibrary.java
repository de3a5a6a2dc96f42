package dev.stardust.migration.page;

import jnr.ffi.annotations.IgnoreError;

/** {@code src/pages/pages.c}; public only because jnr-ffi implements it from another class loader. */
public interface PageLibrary {
    /** Copies a page and gives its mask: see {@link LinePacking}. The copy begins at a multiple of 16. */
    @IgnoreError
    long page_copy(long from, long to);

    /** See {@link KeyedHasher}. */
    @IgnoreError
    void pages_condense(long key, long pages, long count, long blocks);
}
