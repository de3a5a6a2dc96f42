package dev.stardust.ops.api;

import java.nio.file.Path;

/**
 * A kernel to import.
 *
 * @param name its name, or null to derive one from its version
 * @param file a bzImage, an ELF file or a Debian kernel package that the node can read
 * @param modules a directory or tar file with its modules, or null
 * @deprecated Belongs to {@link NodeOperations}. Use {@code Images.KernelImport}.
 */
@Deprecated
public record KernelRequest(String name, Path file, Path modules) {}
