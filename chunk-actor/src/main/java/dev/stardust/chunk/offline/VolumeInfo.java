package dev.stardust.chunk.offline;

/**
 * Describes a volume of a local store.
 *
 * @param name the volume's name
 * @param sizeBytes its size
 * @param image the name of its base image; empty if there is none or the image was removed
 * @param layers the number of layers, including the top one
 * @param ownBytes the written bytes that are already in chunks
 * @param deltaBytes the written bytes that are not in chunks yet
 */
public record VolumeInfo(String name, long sizeBytes, String image, int layers, long ownBytes, long deltaBytes) {}
