package dev.stardust.ops.cli.docker.image;

import java.util.List;

/**
 * An image of the cluster to which the gateway has given Docker's names. The record counts only while the cluster's image
 * has this id, so the gateway never removes an image that somebody has put in its place.
 *
 * @param name the name in the cluster
 * @param references full references
 * @param source for a built image, the builder's id; else null
 */
record ImageRecord(String name, String id, List<String> references, Origin origin, String source) {
    enum Origin {
        /** The next pull of the reference replaces the image, so it carries no other reference. */
        PULLED,
        /** Like {@link #PULLED}, but another gateway has created the name. */
        BORROWED,
        BUILT,
        /** Loaded, committed, or tagged from another image. */
        ADDED
    }

    boolean owned() {
        return origin != Origin.BORROWED;
    }

    boolean takesTags() {
        return origin == Origin.BUILT || origin == Origin.ADDED;
    }

    ImageRecord with(List<String> others) {
        return new ImageRecord(name, id, others, origin, source);
    }
}
