package dev.stardust.chunk.store;

import java.util.List;

/**
 * The result of a scrub (integrity check) of the chunk store.
 *
 * @param records the number of records checked
 * @param diskBytes the bytes read from the disk
 * @param rawBytes the uncompressed size of the checked chunks
 * @param pastCache whether the reads bypassed the page cache; false if the file system has no direct I/O
 * @param damages the damaged records
 */
public record ScrubReport(long records, long diskBytes, long rawBytes, boolean pastCache, List<Damage> damages) {}
