package dev.stardust.vm.boot;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * A kernel and its modules, prepared for import into the cluster.
 *
 * @param version as printed by {@code uname -r}
 * @param kernel the kernel
 * @param modules a tar of {@code lib/modules/VERSION}, or null
 */
public record KernelParts(String version, KernelFile kernel, Path modules) {
    /**
     * Prepares a kernel for import.
     *
     * @param file a bzImage, an ELF file or a Debian kernel package
     * @param modules a directory or tar of the modules; null to use the package's, or none
     * @param directory an empty directory for temporary files and the results
     * @throws BadKernelException naming the invalid file and the reason
     */
    public static KernelParts of(Path file, Path modules, Path directory) throws IOException {
        ModuleCollector found = new ModuleCollector(Files.createDirectory(directory.resolve("tree")));
        Path source = file;
        if (KernelPackage.is(file)) {
            source = directory.resolve("vmlinuz");
            KernelPackage.unpack(file, source, found);
        }
        if (modules != null) {
            if (!found.isEmpty()) {
                throw new BadKernelException(file + " already contains its modules: omit --modules");
            }
            add(modules, found);
        }
        KernelFile kernel = KernelFile.of(source, directory);
        if (found.isEmpty() && modules == null) {
            return new KernelParts(kernel.version().isEmpty() ? "unknown" : kernel.version(), kernel, null);
        }
        String version = found.version(kernel.version());
        Path tar = directory.resolve("modules.tar");
        found.writeTar(version, tar);
        return new KernelParts(version, kernel, tar);
    }

    private static void add(Path modules, ModuleCollector to) throws IOException {
        if (Files.isDirectory(modules)) {
            to.addDirectory(modules);
        } else {
            to.addTar(modules);
        }
    }
}
