package dev.stardust.chaos.bench.disks;

import dev.stardust.chaos.bench.BuiltGuest;
import dev.stardust.chaos.bench.density.DensityImages;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/** The image with PostgreSQL that {@code benchmarks/disks} builds. */
public record DatabaseImage(Path directory) {
    public static final String NAME = "postgres";

    /** Builds the image, unless it is cached. */
    public static DatabaseImage prepare() throws IOException {
        return new DatabaseImage(BuiltGuest.get("disks", "an image with PostgreSQL", List.of()));
    }

    /** Writes a file for {@code image import} into a directory. */
    public Path archive(Path into) throws IOException {
        return DensityImages.archive(into.resolve("image.tar"), List.of(directory.resolve("layer.tar")));
    }

    /** Returns the image's load generator, for use outside a guest. */
    Path diskload() {
        return directory.resolve("diskload");
    }
}
