package dev.stardust.ops.node;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.RolloutEntry;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/** Asks the nodes of an unencrypted cluster what they have yet to finish. */
public final class PendingWork {
    /** Each entry of these kinds is deleted when its work is done. */
    private static final List<Kind<?>> UNFINISHED = List.of(Kind.RESTORES, Kind.RESIZES, Kind.PENDING_MOVES);

    private static final Set<String> PASSING_STATES = Set.of("starting", "stopping", "outgoing", "incoming", "unknown");

    private PendingWork() {}

    /** Returns one line for each piece of work, and for each node whose view is behind that of the first. */
    public static List<String> of(List<ApiClient> nodes) {
        List<String> pending = new ArrayList<>();
        ApiClient first = nodes.get(0);
        for (Vms.Vm vm : first.ask(Vms.LIST, null)) {
            if (vm.operation() != null || PASSING_STATES.contains(vm.state())) {
                pending.add("VM " + vm.name() + " is " + vm.state() + ": " + vm.operation());
            }
        }
        first.get("/cluster").required("copying").forEach(copy -> pending.add("copying chunks: " + copy));
        Clusters.Backup state = first.ask(Clusters.BACKUP, null);
        pending.addAll(in(StateEntries.of(state).clusterState(), first));
        for (ApiClient node : nodes) {
            node.get("/jobs?running=true").forEach(job -> pending.add("job " + job));
            if (node.ask(Clusters.BACKUP, null).revision() < state.revision()) {
                pending.add("the view of " + node.address() + " is behind");
            }
        }
        return pending;
    }

    private static List<String> in(ClusterState clusterState, ApiClient node) {
        List<String> pending = new ArrayList<>();
        UNFINISHED.forEach(kind -> clusterState.all(kind).keySet().forEach(name -> pending.add(kind.key(name))));
        clusterState.all(Kind.ROLLOUTS).forEach((name, rollout) -> {
            if (rollout.state() == RolloutEntry.State.UPDATING || rollout.state() == RolloutEntry.State.ROLLING_BACK) {
                pending.add("the update of " + name);
            }
        });
        node.get("/nodes").forEach(host -> {
            if (host.path("state").asText().equals("alive")) {
                clusterState
                        .namesUnder(Kind.STALE_DISKS, host.required("id").asText() + "/")
                        .forEach(name -> pending.add(Kind.STALE_DISKS.key(name)));
            }
        });
        return pending;
    }
}
