package dev.stardust.chaos.lab;

import dev.stardust.chaos.External;
import dev.stardust.ops.tools.build.DebianPackages;
import dev.stardust.vm.boot.KernelImage;
import dev.stardust.vm.boot.initramfs.Initramfs;
import dev.stardust.vm.boot.initramfs.KernelModules;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The latest Debian kernel for virtual machines and a static busybox, unpacked in the lab cache.
 *
 * @param version the version of the kernel package
 * @param bzImage the unmodified kernel
 * @param vmlinux the ELF file extracted from the kernel
 * @param modules the kernel's modules
 * @param busybox the busybox executable
 */
public record LabLinux(String version, Path bzImage, Path vmlinux, KernelModules modules, Path busybox) {
    private static final String BUSYBOX = "busybox-static";
    private static final Pattern IN_INITRAMFS = Pattern.compile("modules/[0-9]+-(\\w+)\\.ko\0");
    private static final int DEPMOD_TIMEOUT_S = 60;

    /** Downloads and unpacks the packages, unless they are cached. */
    public static LabLinux prepare(LabCache cache) throws IOException {
        DebianPackages debian = new DebianPackages();
        return prepare(cache, debian, debian.newestKernel());
    }

    /** Like {@link #prepare(LabCache)}, but with Debian's full kernel. */
    static LabLinux withAllDrivers(LabCache cache) throws IOException {
        DebianPackages debian = new DebianPackages();
        return prepare(cache, debian, debian.newestKernelWithAllDrivers());
    }

    private static LabLinux prepare(LabCache cache, DebianPackages debian, String kernel) throws IOException {
        String version = debian.newestVersion(kernel);
        Path root = cache.get(entry(kernel, version), directory -> {
            debian.unpack(kernel, version, directory);
            Path modules = modules(directory);
            // The package has no modules.dep, which is normally generated on installation.
            External.run(
                    DEPMOD_TIMEOUT_S,
                    List.of(
                            "/sbin/depmod",
                            "-b",
                            directory.toString(),
                            modules.getFileName().toString()));
            new KernelImage(Files.readAllBytes(bzImage(directory))).unpack(vmlinux(directory));
        });
        String busyboxVersion = debian.newestVersion(BUSYBOX);
        Path busybox = cache.get(
                entry(BUSYBOX, busyboxVersion), directory -> debian.unpack(BUSYBOX, busyboxVersion, directory));
        return new LabLinux(
                version,
                bzImage(root),
                vmlinux(root),
                KernelModules.read(modules(root)),
                busybox.resolve("bin/busybox"));
    }

    /** Copies the modules that Stardust's initramfs contains, and returns the new {@code lib/modules/VERSION}. */
    public Path copyUsedModules(Path work) throws IOException {
        Path all = modules.directory();
        Path initramfs = work.resolve("initramfs");
        Initramfs.own(all, initramfs);
        Set<String> used = IN_INITRAMFS
                .matcher(Files.readString(initramfs, StandardCharsets.ISO_8859_1))
                .results()
                .map(module -> module.group(1))
                .collect(Collectors.toCollection(HashSet::new));
        used.addAll(modules.loadOrder(List.of("nfsv4", "nfsd")));
        Path copy = work.resolve(all.getFileName());
        try (Stream<Path> files = Files.walk(all)) {
            for (Path file : files.filter(Files::isRegularFile).toList()) {
                String name = file.getFileName().toString();
                if (name.startsWith("modules.")
                        || used.contains(name.replaceFirst("\\.ko.*", "").replace('-', '_'))) {
                    Path target = copy.resolve(all.relativize(file));
                    Files.createDirectories(target.getParent());
                    Files.copy(file, target);
                }
            }
        }
        return copy;
    }

    /** The unpacked {@code lib/modules/VERSION}. */
    Path modulesDirectory() throws IOException {
        return modules(bzImage.getParent().getParent());
    }

    private static String entry(String name, String version) {
        return name + "_" + version.replace(':', '.');
    }

    private static Path modules(Path root) throws IOException {
        return DebianPackages.only(root.resolve("lib/modules"));
    }

    private static Path bzImage(Path root) throws IOException {
        return root.resolve("boot").resolve("vmlinuz-" + modules(root).getFileName());
    }

    private static Path vmlinux(Path root) {
        return root.resolve("boot/vmlinux");
    }
}
