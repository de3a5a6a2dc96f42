package dev.stardust.ops.node.routes;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.ops.resource.DeploymentSnapshots;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Ingress;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Secrets;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Volumes;
import java.util.Set;

/** Refuses the requests that add objects while the cluster state is too large for a node's heap. Thread-safe. */
final class StateQuota {
    /** A node also holds the parsed entries, and a copy of the state while it writes a snapshot. */
    private static final int HEAP_BYTES_PER_STATE_BYTE = 8;

    /** A revision adds at most one transaction. */
    private static final long MAX_BYTES_PER_REVISION = 1 << 20;

    private static final Set<Operation<?, ?>> ADDING = Set.of(
            Bundles.IMPORT,
            Bundles.RUN,
            Deployments.APPLY,
            Deployments.DEPLOY,
            Deployments.KEEP_PLAN,
            DeploymentSnapshots.CLONE,
            DeploymentSnapshots.RESTORE,
            DeploymentSnapshots.TAKE,
            Images.COMMIT,
            Images.IMPORT,
            Images.PULL,
            Images.SAVE_BASE,
            Images.TAG,
            Ingress.ADD_CERTIFICATE,
            Secrets.SET,
            Secrets.STAGE,
            Snapshots.CLONE,
            Snapshots.CREATE,
            Vms.RUN,
            Volumes.CLONE,
            Volumes.CREATE,
            Volumes.IMPORT,
            Volumes.SNAPSHOT);

    private final long maxBytes;

    /** The state cannot reach the limit before this revision. */
    private volatile long safeUntil;

    StateQuota() {
        this(Runtime.getRuntime().maxMemory() / HEAP_BYTES_PER_STATE_BYTE);
    }

    StateQuota(long maxBytes) {
        this.maxBytes = maxBytes;
    }

    void check(Operation<?, ?> operation, KvState state) {
        if (!ADDING.contains(operation) || state.revision() < safeUntil) {
            return;
        }
        long bytes = state.under("").stream()
                .mapToLong(entry -> entry.key().length() + entry.value().length())
                .sum();
        if (bytes >= maxBytes) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot add to the cluster state: it has " + (bytes >> 20) + " MiB, and this node's limit is "
                            + (maxBytes >> 20) + " MiB. Remove unused VMs, snapshots or volumes first");
        }
        safeUntil = state.revision() + (maxBytes - bytes) / MAX_BYTES_PER_REVISION;
    }
}
