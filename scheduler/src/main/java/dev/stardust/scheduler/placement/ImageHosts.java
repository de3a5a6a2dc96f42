package dev.stardust.scheduler.placement;

import dev.stardust.vm.catalog.ImageEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VmEntry;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/** Which hosts have the chunks of an image, by the VMs that they have of it. */
public final class ImageHosts {
    /** A host that has an image counts as so much emptier for each GiB of it, and at most as a tenth. */
    private static final double SHARE_PER_GIB = 0.01;

    private static final double MOST = 0.1;
    private static final long LEAST_BYTES = 1L << 30;
    private static final int MOST_HOSTS = 32;

    private final Picture picture;
    private final Map<String, Map<String, Double>> known = new HashMap<>();

    public ImageHosts(Picture picture) {
        this.picture = picture;
    }

    /** For {@link Demand#liking}. Small images come in no time. */
    public Map<String, Double> of(VmEntry vm) {
        return known.computeIfAbsent(image(vm), this::holders);
    }

    private static String image(VmEntry vm) {
        return vm.spec().disks().isEmpty() ? "" : vm.spec().disks().get(0).origin();
    }

    private Map<String, Double> holders(String manifest) {
        long bytes = picture.all(Kind.IMAGES).values().stream()
                .filter(image -> image.manifest().equals(manifest))
                .mapToLong(ImageEntry::sizeBytes)
                .findFirst()
                .orElse(0);
        return bytes < LEAST_BYTES
                ? Map.of()
                : picture.placements().entrySet().stream()
                        .filter(placed -> picture.find(Kind.VMS, placed.getKey())
                                .map(ImageHosts::image)
                                .equals(Optional.of(manifest)))
                        .map(placed -> placed.getValue().host())
                        .distinct()
                        .limit(MOST_HOSTS)
                        .collect(Collectors.toMap(
                                host -> host, host -> Math.min(MOST, SHARE_PER_GIB * bytes / LEAST_BYTES)));
    }
}
