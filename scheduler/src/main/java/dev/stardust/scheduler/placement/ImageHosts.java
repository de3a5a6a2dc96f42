package dev.stardust.scheduler.placement;

import dev.stardust.vm.catalog.ImageEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VmEntry;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * Gives a placement bonus to hosts that probably have a VM's image cached, because they already have a VM of that
 * image.
 */
public final class ImageHosts {
    /** The bonus is 1 % of the host's memory per GiB of image, up to 10 %. */
    private static final double SHARE_PER_GIB = 0.01;

    private static final double MOST = 0.1;
    private static final long LEAST_BYTES = 1L << 30;
    private static final int MOST_HOSTS = 32;

    private final Picture picture;
    private final Map<String, Map<String, Double>> known = new HashMap<>();

    public ImageHosts(Picture picture) {
        this.picture = picture;
    }

    /** Returns the bonuses for {@link Demand#liking}. Small images get none, because they transfer quickly. */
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
