package dev.stardust.ops.cluster;

import dev.stardust.cluster.registry.RaftRegistry;
import dev.stardust.ops.host.Liveness;
import dev.stardust.ops.member.IncompleteHost;
import dev.stardust.ops.resource.Nodes.Host;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.Overcommit;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Picture;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Lists the hosts of the cluster with their roles and states. */
public record HostList(Supplier<Catalog> catalog, Supplier<RaftRegistry> registry, Supplier<Liveness> liveness) {
    public CompletionStage<Host[]> hosts() {
        Catalog catalog = this.catalog.get();
        RaftRegistry registry = this.registry.get();
        Liveness liveness = this.liveness.get();
        boolean cutOff = liveness.lacksMajority();
        return ClusterStatus.shown(catalog, cutOff).thenApply(picture -> {
            List<String> voters = registry.voters();
            String leader = registry.leader().orElse("");
            return Stream.concat(
                            HostView.of(picture).stream()
                                    .map(view ->
                                            host(liveness, picture, view, role(view.id(), leader, voters), cutOff)),
                            IncompleteHost.all(picture, registry.peers()).stream()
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
                null);
    }

    private static String role(String host, String leader, List<String> voters) {
        return host.equals(leader) ? "leader" : voters.contains(host) ? "voter" : "listener";
    }

    private static Host host(Liveness liveness, Picture picture, HostView view, String role, boolean cutOff) {
        var entry = picture.hosts().get(view.id());
        return new Host(
                view.id(),
                view.name(),
                view.state().label(),
                entry.address().host() + ":" + entry.address().httpPort(),
                role,
                view.vms(),
                view.memoryMib(),
                view.freeMib(),
                entry.cpus(),
                String.join(", ", view.hypervisors()),
                Stream.of(reason(liveness, picture, view, cutOff), entry.vmmProblem())
                        .filter(text -> text != null && !text.isEmpty())
                        .collect(Collectors.joining("; ")),
                entry.level());
    }

    /** Returns why a host is not alive or accepts no VMs, or an empty text. */
    public static String reason(Liveness liveness, Picture picture, HostView view, boolean cutOff) {
        String drained = view.drained() ? "; drained" : "";
        return switch (view.state()) {
            case ALIVE -> cutOff ? "last known state: a majority of the voters is unreachable" : remark(picture, view);
            case STOPPED -> "its node was stopped; its VMs keep running" + drained;
            case DEAD -> liveness.whyLost(view.id()).orElse("its lease ended") + drained;
        };
    }

    private static String remark(Picture picture, HostView view) {
        if (view.diskFull()) {
            return view.drained() ? "drained; its disk is full" : "its disk is full";
        }
        if (Overcommit.shortage(picture, view.id()).isPresent()) {
            return view.drained() ? "drained; short of memory" : "short of memory";
        }
        return view.drained() ? "drained" : "";
    }
}
