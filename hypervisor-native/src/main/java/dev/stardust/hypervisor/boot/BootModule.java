package dev.stardust.hypervisor.boot;

import java.nio.file.Path;

/**
 * A Multiboot module: a file that is loaded into memory for the kernel.
 *
 * @param path the file
 * @param commandLine the string passed with the module, in printable ASCII; usually its name and arguments
 */
public record BootModule(Path path, String commandLine) {}
