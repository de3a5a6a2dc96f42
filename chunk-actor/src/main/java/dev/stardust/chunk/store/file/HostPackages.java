package dev.stardust.chunk.store.file;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/**
 * Builds the package install command that an error message suggests, for this host's package manager. Callers name the
 * Debian package, and this class translates the name for other distributions.
 */
public final class HostPackages {
    private static final Path PROGRAMS = Path.of("/usr/bin");

    private static final List<Manager> MANAGERS = List.of(
            new Manager("apt-get", "install", Map.of()),
            new Manager(
                    "dnf",
                    "install",
                    Map.of(
                            "qemu-utils", "qemu-img",
                            "grub-common", "grub2-tools-extra",
                            "mmdebstrap", "mmdebstrap debian-keyring")),
            new Manager("zypper", "install", Map.of("qemu-utils", "qemu-tools", "grub-common", "grub2")),
            new Manager("pacman", "-S", Map.of("qemu-utils", "qemu-img", "grub-common", "grub")),
            new Manager("apk", "add", Map.of("qemu-utils", "qemu-img", "grub-common", "grub")));

    private HostPackages() {}

    /**
     * A package manager.
     *
     * @param names maps Debian package names to this distribution's, where they differ
     */
    private record Manager(String program, String verb, Map<String, String> names) {}

    /** Returns the command that installs the equivalent of a Debian package. */
    public static String install(String debianPackage) {
        return install(debianPackage, PROGRAMS);
    }

    static String install(String debianPackage, Path programs) {
        return MANAGERS.stream()
                .filter(manager -> Files.exists(programs.resolve(manager.program())))
                .findFirst()
                .map(manager -> manager.program() + " " + manager.verb() + " "
                        + manager.names().getOrDefault(debianPackage, debianPackage))
                .orElse("on Debian, the package is " + debianPackage);
    }
}
