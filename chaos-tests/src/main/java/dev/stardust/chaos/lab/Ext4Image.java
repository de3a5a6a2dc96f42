package dev.stardust.chaos.lab;

import dev.stardust.chaos.External;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/** Builds ext4 disk images without mounting them. */
final class Ext4Image {
    private static final int MKFS_TIMEOUT_S = 120;
    private static final long MIB = 1 << 20;

    /** Space for file system metadata. Unused space costs nothing, because the file is sparse. */
    private static final long SPARE_MIB = 64;

    private Ext4Image() {}

    /** Builds an image with the contents of a directory. */
    static void make(Path directory, Path image) throws IOException {
        long bytes;
        try (Stream<Path> files = Files.walk(directory)) {
            bytes = files.mapToLong(f -> f.toFile().length()).sum();
        }
        String size = bytes / MIB * 5 / 4 + SPARE_MIB + "M";
        External.run(
                MKFS_TIMEOUT_S,
                List.of(
                        "/usr/sbin/mkfs.ext4",
                        "-q",
                        "-F",
                        "-O",
                        "^has_journal",
                        "-E",
                        "root_owner=0:0",
                        "-d",
                        directory.toString(),
                        image.toString(),
                        size));
    }
}
