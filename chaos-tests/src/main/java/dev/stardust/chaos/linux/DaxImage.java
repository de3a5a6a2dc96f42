package dev.stardust.chaos.linux;

import dev.stardust.chaos.External;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;

/**
 * Writes a container image for tests of DAX. It has busybox, random bytes in {@code /srv/data} with their checksum in
 * {@code /srv/sum}, and the program {@code mapped-copy}.
 */
public final class DaxImage {
    private DaxImage() {}

    /** Returns the content of {@code /srv/data}. */
    public static byte[] data(int mib) {
        byte[] data = new byte[mib << 20];
        new Random(mib).nextBytes(data);
        return data;
    }

    /** Writes the archive into a directory, and returns its path. */
    public static Path write(Path directory, int dataMib) throws IOException {
        Path source = directory.resolve("mapped-copy.c");
        Path program = directory.resolve("mapped-copy");
        try (InputStream in = DaxImage.class.getResourceAsStream("mapped-copy.c")) {
            Files.write(source, in.readAllBytes());
        }
        External.run(120, List.of("gcc", "-static", "-Os", "-Wall", "-o", program.toString(), source.toString()));
        byte[] data = data(dataMib);
        return ContainerArchive.write(directory.resolve("dense.tar"), "{\"Cmd\":[\"sleep\",\"100000\"]}", layer -> {
            ContainerArchive.put(layer, "bin/mapped-copy", 0100755, Files.readAllBytes(program));
            ContainerArchive.put(layer, "srv/data", 0100644, data);
            ContainerArchive.put(
                    layer,
                    "srv/sum",
                    0100644,
                    (ContainerArchive.sha256(data) + "  /srv/data\n").getBytes(StandardCharsets.UTF_8));
        });
    }
}
