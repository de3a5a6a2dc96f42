package dev.stardust.ops.upgrade;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import java.util.List;
import java.util.function.Predicate;

/** Keeps nodes of 0.3 and earlier from working beside this version. The entry of a stopped host may have any level. */
public final class OldNodes {
    private OldNodes() {}

    /**
     * Fails if an old node runs while this one starts. A lease does not show that: after a stopped upgrade, the leases of the last
     * nodes outlive them.
     *
     * @param respondsAsOld asks the node at a HOST:PORT
     */
    public static void requireNoneRuns(ClusterState state, String self, Predicate<String> respondsAsOld) {
        refuse(
                "cannot upgrade this node",
                state.hosts().entrySet().parallelStream()
                        .filter(host ->
                                !host.getKey().equals(self) && host.getValue().isTooOld())
                        .map(host -> host.getValue())
                        .filter(host -> respondsAsOld.test(
                                host.address().host() + ":" + host.address().httpPort()))
                        .map(HostEntry::name)
                        .toList());
    }

    /** Fails if an old node has a lease, such as one that was down while the others were upgraded. */
    public static void requireNoneAlive(ClusterState state) {
        refuse(
                "cannot change the cluster",
                state.living().stream()
                        .map(state.hosts()::get)
                        .filter(host -> host != null && host.isTooOld())
                        .map(HostEntry::name)
                        .toList());
    }

    private static void refuse(String what, List<String> hosts) {
        if (!hosts.isEmpty()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    what + ": Stardust 0.3 or older runs on "
                            + String.join(", ", hosts.stream().sorted().toList())
                            + ". Stop the VMs and the node there, then install this version on that host");
        }
    }
}
