package dev.stardust.vm.state;

/**
 * An imported kernel that any image can boot with, under the cluster state key {@code kernels/NAME}. It is immutable.
 *
 * @param version as printed by {@code uname -r}, for example 6.1.0-18-cloud-amd64
 * @param image an uncompressed ELF64 vmlinux if available, otherwise a bzImage
 * @param modules a tar of {@code lib/modules/VERSION}, or null for a kernel without modules
 * @param origin where it came from, for display
 */
public record KernelEntry(String version, StoredFile image, StoredFile modules, String origin) {}
