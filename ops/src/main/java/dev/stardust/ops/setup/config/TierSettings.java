package dev.stardust.ops.setup.config;

import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.SegmentDirectory;
import dev.stardust.chunk.tier.TierLimits;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.text.Durations;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.hypervisor.libc.HostSystem;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The settings of a node's local storage tiers.
 *
 * @param l2 null to keep L2 in the data directory
 * @param l3 null for no L3
 * @param saves null to keep the saves of persistent memory in the data directory
 */
public record TierSettings(Path l2, Path l3, Path saves, TierLimits limits) {
    private static final long MAX_SIZE_MIB = 1L << 30;

    /** Parses {@link Settings#storage}. Throws a {@link ClusterException} for an invalid value. */
    public static TierSettings of(Map<String, String> options) {
        Path l3 = directory(options, "--l3-dir");
        if (l3 == null && options.containsKey("--l3-size")) {
            throw new ClusterException(ErrorCode.USAGE, "--l3-size needs --l3-dir");
        }
        String marks = options.getOrDefault("--tier-watermarks", "90,75");
        Matcher percent = Pattern.compile("([0-9]{1,2})%?, ?([0-9]{1,2})%?").matcher(marks);
        if (!percent.matches() || Integer.parseInt(percent.group(2)) >= Integer.parseInt(percent.group(1))) {
            throw invalid("--tier-watermarks", "a high and a lower percentage, like 90,75", marks);
        }
        String cold = options.getOrDefault("--tier-cold-after", "7d");
        int coldAfterS = Durations.seconds(cold).orElse(0);
        if (coldAfterS == 0) {
            throw invalid("--tier-cold-after", "a duration like 30m, 12h or 7d", cold);
        }
        return new TierSettings(
                directory(options, "--l2-dir"),
                l3,
                directory(options, "--saves-dir"),
                new TierLimits(
                        bytes(options, "--l2-size"),
                        l3 != null,
                        bytes(options, "--l3-size"),
                        Integer.parseInt(percent.group(1)),
                        Integer.parseInt(percent.group(2)),
                        coldAfterS));
    }

    private static Path directory(Map<String, String> options, String flag) {
        String text = options.get(flag);
        if (text == null) {
            return null;
        }
        if (!HostSystem.IS_LINUX) {
            throw new ClusterException(ErrorCode.USAGE, HostSystem.needsLinux(flag));
        }
        if (!text.startsWith("/")) {
            throw invalid(flag, "an absolute path", text);
        }
        return Path.of(text).normalize();
    }

    private static long bytes(Map<String, String> options, String flag) {
        String text = options.get(flag);
        return text == null
                ? 0
                : Sizes.mib(text).stream()
                                .filter(mib -> mib > 0 && mib <= MAX_SIZE_MIB)
                                .findAny()
                                .orElseThrow(() -> invalid(flag, "a size from 1MiB to 1024TiB", text))
                        << 20;
    }

    private static ClusterException invalid(String flag, String rule, String text) {
        return new ClusterException(ErrorCode.USAGE, flag + " must be " + rule + ", not '" + text + "'");
    }

    /** Opens the store with these directories. */
    public ChunkStore openStore(Path segments) throws IOException {
        SegmentDirectory.L2.configure(segments, l2);
        SegmentDirectory.L3.configure(segments, l3);
        ChunkStore store = ChunkStore.open(segments);
        store.mover().setHome(l2 == null ? SegmentDirectory.MAIN : SegmentDirectory.L2);
        return store;
    }
}
