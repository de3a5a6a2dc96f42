package dev.stardust.chaos.bench.migrate;

import dev.stardust.chaos.net.ShapedLink.Shape;

/** A situation in which Stardust is compared with QEMU, and the highest acceptable ratios to QEMU. */
enum Row {
    FIRST("1 Gbit/s, first move", 1.0, true),
    /** The guest's writes have become chunks, which the target lacks. */
    DEDUPLICATED("1 Gbit/s, first move, deduplicated", 1.0, true),
    RETURN("1 Gbit/s, return", 0.8, true),
    CLONE("1 Gbit/s, clone", 0.8, true),
    /** The target has run a clone of the snapshot, and so has its memory as a file. */
    UNPACKED_CLONE("1 Gbit/s, clone, unpacked snapshot", 0.8, true),
    LONG_DISTANCE("100 Mbit/s, 50 ms, 0.1% loss", 1.0, false),
    UNLIMITED("unlimited link, first move", 1.0, false);

    final String label;
    final double maxRatio;

    /** Whether the ratio applies to the bytes as well as to the time. */
    final boolean comparesBytes;

    Row(String label, double maxRatio, boolean comparesBytes) {
        this.label = label;
        this.maxRatio = maxRatio;
        this.comparesBytes = comparesBytes;
    }

    Shape link() {
        return this == LONG_DISTANCE ? Shape.LONG_DISTANCE : this == UNLIMITED ? Shape.UNLIMITED : Shape.GIGABIT;
    }

    /** Whether the target has nothing but the image. */
    boolean isFirst() {
        return this == FIRST || this == DEDUPLICATED || this == LONG_DISTANCE || this == UNLIMITED;
    }
}
