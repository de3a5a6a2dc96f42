package dev.stardust.vm.qemu;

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

/** Programs of this machine. */
public final class Programs {
    private static final String USUAL = "/usr/bin:/bin";

    private Programs() {}

    /** Where a program is, by the PATH. */
    public static Optional<Path> find(String name) {
        return folders().stream()
                .flatMap(folder -> Stream.of(name, name + ".exe").map(file -> Path.of(folder.replace("\"", ""), file)))
                .filter(Files::isExecutable)
                .findFirst();
    }

    /**
     * As {@link #find}.
     *
     * @param debian the package that has it
     * @throws IOException if it is not there, that says what to install
     */
    public static Path require(String name, String debian) throws IOException {
        return find(name)
                .orElseThrow(() -> new IOException(
                        "there is no " + name + " in " + folders() + ": install the package " + debian));
    }

    /** Takes all other variables from a program that is to start. Windows spells them at will, and has no sockets without SystemRoot. */
    public static void keepOnly(Set<String> variables, ProcessBuilder program) {
        program.environment()
                .keySet()
                .removeIf(name ->
                        !variables.contains(name.toUpperCase(Locale.ROOT)) && !name.equalsIgnoreCase("SystemRoot"));
    }

    private static List<String> folders() {
        List<String> folders = new ArrayList<>();
        for (String folder : System.getenv().getOrDefault("PATH", USUAL).split(File.pathSeparator)) {
            if (!folder.isEmpty()) {
                folders.add(folder);
            }
        }
        return folders;
    }
}
