package dev.stardust.chunk.offline;

import dev.stardust.chunk.store.StoreStats;
import java.util.List;

/**
 * The space usage of a local store, in bytes.
 *
 * @param images the usage per image
 * @param logicalBytes the sum of the images' sizes, holes included
 * @param dataBytes the same without holes and zeros
 * @param uniqueBytes the size of the images' chunks after deduplication
 * @param storedBytes their compressed size, without record headers
 * @param store the statistics of the segments, including garbage
 */
public record StoreUsage(
        List<OfImage> images, long logicalBytes, long dataBytes, long uniqueBytes, long storedBytes, StoreStats store) {
    /**
     * The space usage of one image.
     *
     * @param name the image's name
     * @param logicalBytes its size, holes included
     * @param dataBytes the same without holes and zeros
     * @param uniqueBytes the size of its chunks after deduplication
     * @param storedBytes their compressed size
     * @param ownBytes the part of that which no other image shares, and which removing the image would free
     */
    public record OfImage(
            String name, long logicalBytes, long dataBytes, long uniqueBytes, long storedBytes, long ownBytes) {}
}
