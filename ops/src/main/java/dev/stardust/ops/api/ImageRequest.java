package dev.stardust.ops.api;

import java.nio.file.Path;

/**
 * An image to import.
 *
 * @param file a file or directory that the node can read
 * @deprecated Belongs to {@link NodeOperations}. Use {@code Images.Import}.
 */
@Deprecated
public record ImageRequest(String name, Path file, BootRequest boot) {
    /** Returns a request for an image that boots as its own files specify. */
    public static ImageRequest of(String name, Path file) {
        return new ImageRequest(name, file, BootRequest.AUTO);
    }
}
