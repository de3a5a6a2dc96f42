package dev.stardust.ops.api;

import java.util.List;

/**
 * The boot options of an imported image. A null field takes the value that is found in the image.
 *
 * @param kernel name of a kernel of the cluster
 * @param root the root filesystem, as in the kernel argument {@code root=}
 * @param rootType the type of the root filesystem
 * @param init {@code agent}, or the path of the first process
 * @param args additional kernel arguments
 * @param command the default command; may be empty
 * @deprecated Belongs to {@link NodeOperations}. Use {@code Images.Import}.
 */
@Deprecated
public record BootRequest(
        Mode mode, String kernel, String root, String rootType, String init, String args, List<String> command) {
    /** Boots the image as its own files specify. */
    public static final BootRequest AUTO = new BootRequest(Mode.AUTO, null, null, null, null, null, List.of());

    /** Whether the image is bootable. */
    public enum Mode {
        /** Bootable if it has a kernel, is a container image, or the request names a kernel. */
        AUTO,
        /** A plain disk. */
        NONE,
        /** Bootable, with the default kernel if it has none. */
        WANTED
    }

    public BootRequest {
        command = List.copyOf(command);
    }
}
