package dev.stardust.vm.state;

import dev.stardust.cluster.kv.Op;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;

/**
 * A snapshot of a volume, under the cluster state key {@code volume-snapshots/VOLUME@NAME}.
 *
 * @param content id of its manifest, hex
 * @param made the creation time, ISO 8601
 * @param orphaned true once its volume has been removed, so that a later volume of that name is not taken for it;
 *     else null
 * @param mountable as in {@link VolumeEntry}
 */
public record VolumeSnapshot(String content, int sizeMib, String made, Boolean orphaned, Boolean mountable) {

    /** A snapshot of a volume that exists. */
    public VolumeSnapshot(String content, int sizeMib, String made) {
        this(content, sizeMib, made, null, null);
    }

    /** Returns the operations that mark the snapshots of a volume as orphaned, for the transaction that removes it. */
    public static List<Op> orphan(ClusterState state, String volume) {
        List<Op> ops = new ArrayList<>();
        state.all(Kind.VOLUME_SNAPSHOTS).forEach((name, kept) -> {
            if (name.startsWith(volume + "@") && kept.orphaned == null) {
                ops.add(Kind.VOLUME_SNAPSHOTS.put(
                        name, new VolumeSnapshot(kept.content, kept.sizeMib, kept.made, true, kept.mountable)));
            }
        });
        return ops;
    }

    /** Creates a snapshot entry with the current time. */
    public static VolumeSnapshot now(String content, int sizeMib) {
        return new VolumeSnapshot(
                content, sizeMib, Instant.now().truncatedTo(ChronoUnit.MILLIS).toString());
    }

    /** Returns a copy that containers can or cannot use. */
    public VolumeSnapshot withMountable(boolean may) {
        return new VolumeSnapshot(content, sizeMib, made, orphaned, may ? true : null);
    }
}
