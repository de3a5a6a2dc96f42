package dev.stardust.chunk.store;

/**
 * The result of a garbage collection of the chunk store, or of a dry run.
 *
 * @param liveBytes the size of the records that are kept, in all examined segments
 * @param deadBytes the size of the unreferenced records
 * @param freedBytes the disk space that was freed
 * @param removedSegments the number of deleted segment files
 * @param movedBytes the size of the live records that were copied so that their segments could be deleted
 */
public record SweepReport(long liveBytes, long deadBytes, long freedBytes, int removedSegments, long movedBytes) {}
