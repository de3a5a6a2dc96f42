package dev.stardust.ops.cluster;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletionStage;

/** Keeps host names unique in the cluster, even when several hosts join at once. See {@link Kind#HOST_NAMES}. */
public final class HostNames {
    /** The time that a host may take from its admission to the end of its join. */
    private static final long RESERVED_MS = 120_000;

    private final StateCache stateCache;

    public HostNames(StateCache stateCache) {
        this.stateCache = stateCache;
    }

    /** Reserves a name for a joining host. The reservation expires unless the host calls {@link #take}. */
    public CompletionStage<Void> reserve(String name, String hostId) {
        String lease = leaseOf(hostId);
        return stateCache.change("reserving the host name " + name, state -> {
            requireFree(state, name, hostId);
            return new Change<>(
                    List.of(state.unchanged(Kind.HOST_NAMES, name)),
                    List.of(
                            new Op.LeaseRenew(lease, RESERVED_MS),
                            new Op.Put(Kind.HOST_NAMES.key(name), hostId, lease)),
                    null);
        });
    }

    /** Returns the lease that a reservation expires with. */
    static String leaseOf(String hostId) {
        return "joining-" + hostId;
    }

    /** Assigns a name to a host permanently, in one transaction with the operations {@code with}. */
    public CompletionStage<Void> take(String name, String hostId, List<Op> with) {
        return stateCache.change("registering host " + name, state -> {
            requireFree(state, name, hostId);
            List<Op> ops = new ArrayList<>(with);
            state.all(Kind.HOST_NAMES).forEach((old, holder) -> {
                if (holder.equals(hostId)) {
                    ops.add(Kind.HOST_NAMES.delete(old));
                }
            });
            ops.add(Kind.HOST_NAMES.put(name, hostId));
            return new Change<>(
                    List.of(state.unchanged(Kind.HOST_NAMES, name), state.unchanged(Kind.REMOVED, hostId)), ops, null);
        });
    }

    private static void requireFree(ClusterState state, String name, String hostId) {
        if (state.find(Kind.REMOVED, hostId).isPresent()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "host " + name
                            + " was removed from its cluster: start a node with an empty data directory (--data)");
        }
        String holder = state.all(Kind.HOST_NAMES).getOrDefault(name, hostId);
        if (!holder.equals(hostId) && !state.hosts().containsKey(holder)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "the name " + name
                            + " is reserved for another node that is joining. If that join was interrupted, run"
                            + " 'stardust node rm " + name
                            + "' on a member. Otherwise start this node with another --name.");
        }
        if (!holder.equals(hostId) || isOfAnother(state, name, hostId)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "a host named " + name + " already exists in the cluster: start this node with another --name");
        }
    }

    /** Hosts that joined before names were reserved have only a host entry. Two such hosts may keep a shared name. */
    private static boolean isOfAnother(ClusterState state, String name, String hostId) {
        HostEntry self = state.hosts().get(hostId);
        return (self == null || !self.name().equals(name))
                && state.hosts().values().stream().anyMatch(host -> host.name().equals(name));
    }
}
