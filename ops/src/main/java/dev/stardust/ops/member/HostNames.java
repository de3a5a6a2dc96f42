package dev.stardust.ops.member;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletionStage;

/** Sees to it that no two hosts have one name, also when they join at the same moment: see {@link Kind#HOST_NAMES}. */
public final class HostNames {
    /** What a host may take from being let in until it is one of the cluster's. */
    private static final long RESERVED_MS = 120_000;

    private final Catalog catalog;

    public HostNames(Catalog catalog) {
        this.catalog = catalog;
    }

    /** Keeps a name for a host that joins now; it is free again after a while unless that host {@link #take takes} it. */
    public CompletionStage<Void> reserve(String name, String hostId) {
        String lease = leaseOf(hostId);
        return catalog.change("keeping the name " + name, picture -> {
            requireFree(picture, name, hostId);
            return new Change<>(
                    List.of(picture.unchanged(Kind.HOST_NAMES, name)),
                    List.of(
                            new Op.LeaseRenew(lease, RESERVED_MS),
                            new Op.Put(Kind.HOST_NAMES.key(name), hostId, lease)),
                    null);
        });
    }

    /** The lease that a reservation ends with. */
    static String leaseOf(String hostId) {
        return "joining-" + hostId;
    }

    /** Gives a host its name for good, in one transaction with other changes. */
    public CompletionStage<Void> take(String name, String hostId, List<Op> with) {
        return catalog.change("entering host " + name, picture -> {
            requireFree(picture, name, hostId);
            List<Op> ops = new ArrayList<>(with);
            picture.all(Kind.HOST_NAMES).forEach((old, holder) -> {
                if (holder.equals(hostId)) {
                    ops.add(Kind.HOST_NAMES.delete(old));
                }
            });
            ops.add(Kind.HOST_NAMES.put(name, hostId));
            return new Change<>(
                    List.of(picture.unchanged(Kind.HOST_NAMES, name), picture.unchanged(Kind.REMOVED, hostId)),
                    ops,
                    null);
        });
    }

    private static void requireFree(Picture picture, String name, String hostId) {
        if (picture.find(Kind.REMOVED, hostId).isPresent()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "host " + name + " was removed from its cluster: start a node with an empty data folder");
        }
        String holder = picture.all(Kind.HOST_NAMES).getOrDefault(name, hostId);
        if (!holder.equals(hostId) && !picture.hosts().containsKey(holder)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "the name " + name
                            + " is reserved for another node that is joining. If that join was interrupted, run"
                            + " 'stardust node rm " + name
                            + "' on a member. Otherwise start this node with another --name.");
        }
        if (!holder.equals(hostId) || isOfAnother(picture, name, hostId)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "there is a host named " + name + " already: start the node with another --name");
        }
    }

    /** Hosts that were there before names were kept are known by their entries alone; two of one name stay. */
    private static boolean isOfAnother(Picture picture, String name, String hostId) {
        HostEntry self = picture.hosts().get(hostId);
        return (self == null || !self.name().equals(name))
                && picture.hosts().values().stream()
                        .anyMatch(host -> host.name().equals(name));
    }
}
