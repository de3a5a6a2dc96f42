package dev.stardust.ops.workload.snapshot;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.api.rights.SpecRights;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.workload.deployment.CopyNetworks;
import dev.stardust.ops.workload.deployment.VmStarter;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ExpiryEntry;
import dev.stardust.vm.state.ExposedPorts;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VmPolicy;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;

/** Starts new VMs as clones of a snapshot, or of the current state of another VM. */
public record VmCloner(Supplier<StateCache> stateCache, Supplier<SnapshotCoordinator> snapshots, VmStarter starter) {

    public CompletionStage<Plan> startClones(Snapshots.Clone request, Job job) {
        StateCache stateCache = this.stateCache.get();
        SnapshotCoordinator snapshots = this.snapshots.get();
        request.names().forEach(name -> Names.require("a VM", name));
        Names.requireCloneNames(request.names());
        return stateCache.current().thenCompose(state -> {
            String host = request.host() == null ? "" : state.hostName(state.hostNamed(request.host()));
            // The state that admitted the request may have lacked a new snapshot.
            SpecRights.requireCloneSource(job.caller(), state, request.of());
            request.names().forEach(name -> requireFree(state, name));
            ExpiryEntry.requireValid(state, request.ttlS());
            SnapshotEntry snapshot = state.all(Kind.SNAPSHOTS).get(request.of());
            // Invalid options are refused before the VM is paused.
            Map<String, List<ResolvedSpec.Nic>> networks = networks(state, request, snapshot);
            UnaryOperator<VmEntry> published =
                    CopyNetworks.publishesAll(request.network()) ? ExposedPorts::published : UnaryOperator.identity();
            if (snapshot == null) {
                var unused = published.apply(state.vms().get(request.of()));
            }
            CompletionStage<SnapshotEntry> from = snapshot != null
                    ? CompletableFuture.completedStage(snapshot)
                    : snapshots
                            .keep(state, request.of(), options(state, request.of()))
                            .thenApply(saved -> SnapshotEntry.builder()
                                    .spec(saved.spec())
                                    .made("")
                                    .policy(VmPolicy.of(state.vms().get(request.of())))
                                    .build());
            return from.thenCompose(source -> starter.start(
                    state,
                    request.names().stream()
                            .map(name -> cloneOf(source, request.of(), name, host, networks.get(name))
                                    .at(snapshot == null ? null : request.of()))
                            .map(published)
                            .toList(),
                    DeployOptions.expiring(request.ttlS()),
                    job));
        });
    }

    /** Returns the interfaces of each clone, or no entries if the clones simply get those of the original. */
    private static Map<String, List<ResolvedSpec.Nic>> networks(
            ClusterState state, Snapshots.Clone request, SnapshotEntry snapshot) {
        if (snapshot == null) {
            state.placed(request.of());
        }
        SnapshotEntry source = snapshot != null
                ? snapshot
                : SnapshotEntry.builder()
                        .spec(state.vms().get(request.of()).spec())
                        .build();
        if (request.network() == null && source.spec().clusterInterface().isEmpty()) {
            return Map.of();
        }
        Map<String, List<ResolvedSpec.Nic>> networks = new HashMap<>();
        request.names()
                .forEach(name ->
                        networks.put(name, CopyNetworks.ofClone(state, source, request.of(), name, request.network())));
        if (networks.size() > 1
                && networks.get(request.names().get(0)).stream()
                        .flatMap(nic -> nic.published().stream())
                        .anyMatch(published -> !published.port().wantsFreePort())) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "several clones cannot publish the same port: name only the guest port, as in '-p 80', so that each clone gets a free one");
        }
        return networks;
    }

    /** With null {@code networks}, the clone gets the interfaces of the original. */
    static VmEntry cloneOf(
            SnapshotEntry source, String sourceName, String name, String host, List<ResolvedSpec.Nic> networks) {
        ResolvedSpec clone = source.another(sourceName, name);
        return source.inheritedBy(
                VmEntry.builder()
                        .spec(networks == null ? clone : SnapshotEntry.connect(clone, networks))
                        .host(host)
                        .build(),
                field -> false);
    }

    /** The clones of a container start from a copy of its disks. */
    private static SnapshotOptions options(ClusterState state, String vm) {
        state.vms().get(vm).spec().requireNoDirectories();
        return SnapshotCoordinator.cloneOptions(state, vm);
    }

    public static void requireFree(ClusterState state, String name) {
        if (state.vms().containsKey(name)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "a VM named " + name + " already exists: choose another name with --name");
        }
    }
}
