package dev.stardust.chunk.ring;

/**
 * The statistics of fetching a set of chunks from other hosts.
 *
 * @param here the number of chunks that were already on this host
 * @param fetched the number of chunks fetched from other hosts
 * @param fetchedBytes their size as transferred
 */
public record FetchReport(int here, int fetched, long fetchedBytes) {}
