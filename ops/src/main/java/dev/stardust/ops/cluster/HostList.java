package dev.stardust.ops.cluster;

import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.ops.api.Caller;
import dev.stardust.ops.host.Liveness;
import dev.stardust.ops.resource.Nodes.Host;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.Overcommit;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostState;
import dev.stardust.vm.state.StateCache;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Lists the hosts of the cluster with their roles and states. */
public record HostList(Supplier<StateCache> stateCache, Supplier<RaftKvStore> kvStore, Supplier<Liveness> liveness) {
    /** Counts and names only the VMs and volumes that the caller may see. */
    public CompletionStage<Host[]> hosts(Caller caller) {
        StateCache stateCache = this.stateCache.get();
        RaftKvStore kvStore = this.kvStore.get();
        Liveness liveness = this.liveness.get();
        boolean cutOff = liveness.lacksMajority();
        return ClusterStatus.shown(stateCache, cutOff).thenApply(state -> {
            List<String> voters = kvStore.voters();
            String leader = kvStore.leader().orElse("");
            return Stream.concat(
                            HostView.of(state).stream()
                                    .map(view -> host(
                                            liveness, state, view, role(view.id(), leader, voters), cutOff, caller)),
                            IncompleteHost.all(state, kvStore.peers()).stream()
                                    .map(host -> incomplete(host, role(host.id(), leader, voters))))
                    .toArray(Host[]::new);
        });
    }

    private static Host incomplete(IncompleteHost host, String role) {
        String reason = (host.joining() ? "if its join was interrupted, run" : "its join or leave was interrupted: run")
                + " 'stardust node rm " + host.name() + "'";
        return new Host(
                host.id(),
                host.name(),
                host.joining() ? "joining" : "incomplete",
                host.address(),
                host.address().isEmpty() ? "none" : role,
                0,
                0,
                0,
                0,
                "",
                reason,
                null,
                false,
                false,
                false,
                null);
    }

    private static String role(String host, String leader, List<String> voters) {
        return host.equals(leader) ? "leader" : voters.contains(host) ? "voter" : "listener";
    }

    private static Host host(
            Liveness liveness, ClusterState state, HostView view, String role, boolean cutOff, Caller caller) {
        var entry = state.hosts().get(view.id());
        return new Host(
                view.id(),
                view.name(),
                view.state().label(),
                entry.address().host() + ":" + entry.address().httpPort(),
                role,
                vmCount(state, view, caller),
                view.memoryMib(),
                view.freeMib(),
                entry.cpus(),
                String.join(", ", view.hypervisors()),
                Stream.of(reason(liveness, state, view, cutOff), entry.vmmProblem())
                        .filter(text -> text != null && !text.isEmpty())
                        .collect(Collectors.joining("; ")),
                entry.level(),
                entry.containerProblem() == null,
                entry.acceleratesLinux(),
                entry.networkProblem() == null,
                view.state() == HostState.ALIVE ? null : new HostOutage(state, view.id(), caller::covers).describe());
    }

    /** Returns the number of a host's VMs that the caller may see. */
    public static int vmCount(ClusterState state, HostView view, Caller caller) {
        return caller.isLimited()
                ? (int) state.index().vmsOn(view.id()).stream()
                        .filter(caller::covers)
                        .count()
                : view.vms();
    }

    /** Returns why a host is not alive or accepts no VMs, or an empty text. */
    public static String reason(Liveness liveness, ClusterState state, HostView view, boolean cutOff) {
        String drained = view.drained() ? "; drained" : "";
        return switch (view.state()) {
            case ALIVE -> cutOff ? "last known state: a majority of the voters is unreachable" : remark(state, view);
            case STOPPED -> "its node was stopped; its VMs keep running" + drained;
            case DEAD -> liveness.whyLost(view.id()).orElse("its lease ended") + drained;
        };
    }

    private static String remark(ClusterState state, HostView view) {
        if (view.diskFull()) {
            return view.drained() ? "drained; its disk is full" : "its disk is full";
        }
        if (Overcommit.shortage(state, view.id()).isPresent()) {
            return view.drained() ? "drained; short of memory" : "short of memory";
        }
        return view.drained() ? "drained" : "";
    }
}
