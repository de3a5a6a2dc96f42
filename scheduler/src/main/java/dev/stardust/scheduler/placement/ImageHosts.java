package dev.stardust.scheduler.placement;

import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VmIndex;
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

    private final ClusterState clusterState;
    private final Map<String, Map<String, Double>> known = new HashMap<>();

    public ImageHosts(ClusterState clusterState) {
        this.clusterState = clusterState;
    }

    /** Returns the bonuses for {@link PlacementRequest#liking}. Small images get none, because they transfer quickly. */
    public Map<String, Double> of(VmEntry vm) {
        return known.computeIfAbsent(VmIndex.imageOf(vm), this::holders);
    }

    /** Returns the size of the image with that manifest; 0 if it has been removed. */
    long sizeBytes(String manifest) {
        return image(manifest).map(ImageEntry::sizeBytes).orElse(0L);
    }

    private Optional<ImageEntry> image(String manifest) {
        return clusterState.all(Kind.IMAGES).values().stream()
                .filter(image -> image.manifest().equals(manifest))
                .findFirst();
    }

    private Map<String, Double> holders(String manifest) {
        long bytes = sizeBytes(manifest);
        return bytes < LEAST_BYTES
                ? Map.of()
                : clusterState.index().hostsWith(manifest).stream()
                        .limit(MOST_HOSTS)
                        .collect(Collectors.toMap(
                                host -> host, host -> Math.min(MOST, SHARE_PER_GIB * bytes / LEAST_BYTES)));
    }
}
