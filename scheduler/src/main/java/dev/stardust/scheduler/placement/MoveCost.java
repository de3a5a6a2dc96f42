package dev.stardust.scheduler.placement;

import dev.stardust.vm.actor.LeftMemories;
import dev.stardust.vm.catalog.ArrivalEntry;
import dev.stardust.vm.catalog.ClusterSetting;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.catalog.VmIndex;
import java.util.Optional;
import java.util.Set;
import java.util.function.ToLongFunction;

/** Estimates the bytes that a live migration sends to each target. */
public final class MoveCost {
    /** A return sends one part in this many: the migration benchmark measures 0.08 against 0.42 for a first move. */
    private static final int RETURN_DIVISOR = 5;

    /** The size of an image includes its empty blocks, which make up most of a large one. */
    private static final long MAX_IMAGE_BYTES = 1L << 30;

    private MoveCost() {}

    /**
     * Returns the estimate by host id.
     *
     * @param ownBytes the memory and disk data that the VM shares with no other
     */
    public static ToLongFunction<String> of(Picture picture, VmEntry vm, long ownBytes, long nowMs) {
        String name = vm.spec().name();
        Optional<String> previous = picture.find(Kind.ARRIVALS, name)
                .filter(arrival -> arrival.epoch() == picture.placed(name).epoch()
                        && arrival.leftAtMs() != null
                        && nowMs - arrival.leftAtMs() < LeftMemories.LIFE.toMillis())
                .map(ArrivalEntry::from);
        String image = VmIndex.imageOf(vm);
        Set<String> withImage = picture.index().hostsWith(image);
        // Each host owns its share of the image's chunks anyway.
        double lacking = 1
                - Math.min(
                        1,
                        Double.parseDouble(ClusterSetting.COPIES.in(picture))
                                / picture.hosts().size());
        long imageBytes = (long) (Math.min(MAX_IMAGE_BYTES, new ImageHosts(picture).sizeBytes(image)) * lacking);
        return host -> previous.equals(Optional.of(host))
                ? ownBytes / RETURN_DIVISOR
                : ownBytes + (withImage.contains(host) ? 0 : imageBytes);
    }
}
