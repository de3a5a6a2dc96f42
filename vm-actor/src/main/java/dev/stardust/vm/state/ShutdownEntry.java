package dev.stardust.vm.state;

import dev.stardust.cluster.kv.Op;
import java.util.List;

/**
 * Marks a host that is about to reboot or power off, under the cluster state key {@code shutdowns/ID}. The host's node deletes
 * it when it registers again, before it starts a VM.
 *
 * @param ownsDrain whether the host is drained only for the shutdown. Such a drain moves only running VMs, and ends with it
 * @param stopped whether all VMs on the host have stopped, and none can start
 * @param sleeping the VMs whose memory is on the host's disk. A failover would lose it
 */
public record ShutdownEntry(boolean ownsDrain, boolean stopped, List<String> sleeping) {
    public ShutdownEntry {
        sleeping = sleeping == null ? List.of() : List.copyOf(sleeping);
    }

    /** Returns this entry for a host that the user has drained. That drain outlasts the shutdown. */
    public ShutdownEntry withoutDrain() {
        return new ShutdownEntry(false, stopped, sleeping);
    }

    public static boolean ownsDrain(ClusterState state, String host) {
        return state.find(Kind.SHUTDOWNS, host).filter(ShutdownEntry::ownsDrain).isPresent();
    }

    /** Returns the operations that end a host's shutdown. */
    public static List<Op> end(ClusterState state, String host) {
        return ownsDrain(state, host)
                ? List.of(Kind.SHUTDOWNS.delete(host), Kind.DRAINS.delete(host))
                : List.of(Kind.SHUTDOWNS.delete(host));
    }
}
