package dev.stardust.ops.compose;

import dev.stardust.cluster.text.Durations;
import dev.stardust.cluster.text.Sizes;

/** Parses the durations, sizes and CPU counts of a Compose file. Each is rounded up. */
final class Quantities {
    private static final int MAX = 999_999_999;

    private Quantities() {}

    /** Returns 0 for a missing value. */
    static int seconds(Value duration) {
        String text = duration.setting("0");
        return text.isEmpty() || text.equals("0")
                ? 0
                : Math.min(
                        MAX,
                        Durations.seconds(text)
                                .orElseThrow(() -> duration.error("expected a duration like 30s or 1m30s")));
    }

    /** Returns 0 for a missing value. A number without a unit means bytes. */
    static int mib(Value size) {
        long bytes = Sizes.bytes(size.setting("0")).orElseThrow(() -> size.error("expected a size like 512m or 2g"));
        return whole(bytes / (double) (1 << 20));
    }

    /** Returns 0 for a missing value. */
    static int cpus(Value count) {
        if (!count.setting("0").matches(Sizes.NUMBER)) {
            throw count.error("expected a number of CPUs like 2 or 0.5");
        }
        return whole(Double.parseDouble(count.setting("0")));
    }

    private static int whole(double number) {
        return (int) Math.min(MAX, Math.ceil(number));
    }
}
