package dev.stardust.vm.platform;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/** Finds external programs on the host's PATH and restricts their environment. */
public final class Programs {
    private static final String USUAL = "/usr/bin:/bin";

    /** The program that makes the kernel kill QEMU when its parent thread exits. */
    public static final String SETPRIV = "setpriv";

    /** From the Debian package qemu-system-x86. */
    public static final String QEMU = "qemu-system-x86_64";

    private Programs() {}

    /** Searches the PATH for a program. */
    public static Optional<Path> find(String name) {
        return folders().stream()
                .flatMap(directory ->
                        Stream.of(name, name + ".exe").map(file -> Path.of(directory.replace("\"", ""), file)))
                .filter(Files::isExecutable)
                .findFirst();
    }

    /**
     * Finds a required program.
     *
     * @param debian the Debian package that provides it
     * @throws IOException if it is missing; the message names the package
     */
    public static Path require(String name, String debian) throws IOException {
        return find(name)
                .orElseThrow(() -> new IOException(
                        "cannot find " + name + " in " + folders() + ": install the package " + debian));
    }

    /**
     * Removes all other environment variables. Case is ignored for Windows, which also needs SystemRoot for sockets.
     */
    public static void keepOnly(Set<String> variables, ProcessBuilder program) {
        program.environment()
                .keySet()
                .removeIf(name ->
                        !variables.contains(name.toUpperCase(Locale.ROOT)) && !name.equalsIgnoreCase("SystemRoot"));
    }

    private static List<String> folders() {
        List<String> folders = new ArrayList<>();
        for (String directory : System.getenv().getOrDefault("PATH", USUAL).split(File.pathSeparator)) {
            if (!directory.isEmpty()) {
                folders.add(directory);
            }
        }
        return folders;
    }
}
