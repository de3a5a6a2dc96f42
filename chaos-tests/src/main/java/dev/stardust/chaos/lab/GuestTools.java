package dev.stardust.chaos.lab;

import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * Copies host programs and their shared libraries into a directory with {@code bin} and {@code lib}, for use in a lab
 * machine or its guests. To run them there, provide the libraries at {@code /lib64} and {@code /lib/x86_64-linux-gnu},
 * or use {@link #command}.
 */
public final class GuestTools {
    private static final String LOADER = "lib/ld-linux-x86-64.so.2";

    private GuestTools() {}

    /**
     * Creates the directory.
     *
     * @param debian maps each program's name to its Debian package
     * @throws ToolException if a program is not installed
     */
    public static Path directory(Path directory, Map<String, String> debian) throws IOException {
        Path bin = Files.createDirectories(directory.resolve("bin"));
        Path lib = Files.createDirectories(directory.resolve("lib"));
        for (Map.Entry<String, String> each : debian.entrySet()) {
            Path program = External.find(each.getKey())
                    .orElseThrow(() -> new ToolException(
                            ToolException.REFUSED,
                            each.getKey() + " is not installed. Run 'sudo apt-get install --no-install-recommends "
                                    + each.getValue() + "'"));
            Files.copy(program, bin.resolve(each.getKey()));
            for (Map.Entry<String, Path> library :
                    SharedLibraries.of(List.of(program), directory).entrySet()) {
                Path to = lib.resolve(library.getKey());
                if (!Files.exists(to)) {
                    Files.copy(library.getValue(), to);
                }
            }
        }
        return directory;
    }

    /** Returns a modifiable command that starts a copied program through the copied dynamic loader. */
    public static List<String> command(Path directory, String program) {
        return new ArrayList<>(List.of(
                directory.resolve(LOADER).toString(),
                "--library-path",
                directory.resolve("lib").toString(),
                directory.resolve("bin").resolve(program).toString()));
    }

    /** Builds a disk image with the contents of a directory. */
    public static Path image(Path directory, Path image) throws IOException {
        Ext4Image.make(directory, image);
        return image;
    }
}
