package dev.stardust.chunk.volume;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Names the files of a disk's overlay: the sparse extent map of its deduplicated writes, which lies between the chunks
 * and the delta of a layer. The node writes each generation's map. The process that holds the disk's lock activates it
 * by creating an empty marker, so a map from a cancelled pass is never read.
 *
 * @param delta the delta file of layer 0
 * @param generation counts from 1 within the layer
 */
public record OverlayFiles(Path delta, int layer, int generation) {
    private static final Pattern SUFFIX = Pattern.compile("\\.([0-9]{1,9})\\.([0-9]{1,9})\\.(?:extents|active)");

    /** Lists a disk's overlays, active or not, oldest generation first. */
    public static List<OverlayFiles> all(DiskLayers disk) throws IOException {
        if (disk.delta() == null) {
            return List.of();
        }
        String name = disk.delta().getFileName().toString();
        return DiskDirectory.list(disk.delta().toAbsolutePath().getParent()).stream()
                .map(file -> file.getFileName().toString())
                .filter(file -> file.startsWith(name))
                .map(file -> SUFFIX.matcher(file.substring(name.length())))
                .filter(Matcher::matches)
                .map(found -> new OverlayFiles(
                        disk.delta(), Integer.parseInt(found.group(1)), Integer.parseInt(found.group(2))))
                .distinct()
                .sorted(Comparator.comparingInt(OverlayFiles::generation))
                .toList();
    }

    /** Returns the overlay that is part of the disk's content. */
    public static Optional<OverlayFiles> active(DiskLayers disk) throws IOException {
        return all(disk).stream()
                .filter(overlay -> overlay.layer == disk.ground() && Files.exists(overlay.marker()))
                .reduce((older, newer) -> newer);
    }

    public Path extents() {
        return named("extents");
    }

    public Path marker() {
        return named("active");
    }

    private Path named(String suffix) {
        return delta.resolveSibling(delta.getFileName() + "." + layer + "." + generation + "." + suffix);
    }

    void delete() throws IOException {
        Files.deleteIfExists(marker());
        Files.deleteIfExists(extents());
    }
}
