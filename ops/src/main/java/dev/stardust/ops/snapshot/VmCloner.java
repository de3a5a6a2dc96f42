package dev.stardust.ops.snapshot;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.deployment.CopyNetworks;
import dev.stardust.ops.deployment.VmStarter;
import dev.stardust.ops.input.Names;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.rights.SpecRights;
import dev.stardust.scheduler.actor.DeployOptions;
import dev.stardust.scheduler.snapshot.SnapshotDesk;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SaveRestrictions;
import dev.stardust.vm.catalog.SnapshotEntry;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.catalog.VmPolicy;
import dev.stardust.vm.spec.Keeping;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Starts new VMs as clones of a snapshot, or of the current state of another VM. */
public record VmCloner(Supplier<Catalog> catalog, Supplier<SnapshotDesk> snapshots, VmStarter starter) {

    public CompletionStage<Plan> startClones(Snapshots.Clone request, Job job) {
        Catalog catalog = this.catalog.get();
        SnapshotDesk snapshots = this.snapshots.get();
        request.names().forEach(name -> Names.require("a VM", name));
        Names.requireCloneNames(request.names());
        return catalog.current().thenCompose(picture -> {
            String host = request.host() == null ? "" : picture.hostName(picture.hostNamed(request.host()));
            // The state that admitted the request may have lacked a new snapshot.
            SpecRights.requireCloneSource(job.caller(), picture, request.of());
            request.names().forEach(name -> requireFree(picture, name));
            SnapshotEntry snapshot = picture.all(Kind.SNAPSHOTS).get(request.of());
            // Invalid options are refused before the VM is paused.
            Map<String, List<ResolvedSpec.Nic>> networks = networks(picture, request, snapshot);
            CompletionStage<SnapshotEntry> from = snapshot != null
                    ? CompletableFuture.completedStage(snapshot)
                    : snapshots
                            .keep(picture, request.of(), options(picture, request.of()))
                            .thenApply(saved -> SnapshotEntry.builder()
                                    .spec(saved.spec())
                                    .made("")
                                    .policy(VmPolicy.of(picture.vms().get(request.of())))
                                    .build());
            return from.thenCompose(source -> starter.start(
                    picture,
                    request.names().stream()
                            .map(name -> cloneOf(source, request.of(), name, host, networks.get(name))
                                    .at(snapshot == null ? null : request.of()))
                            .toList(),
                    DeployOptions.CAREFUL,
                    job));
        });
    }

    /** Returns the interfaces of each clone, or no entries if the clones simply get those of the original. */
    private static Map<String, List<ResolvedSpec.Nic>> networks(
            Picture picture, Snapshots.Clone request, SnapshotEntry snapshot) {
        if (snapshot == null) {
            picture.placed(request.of());
        }
        SnapshotEntry source = snapshot != null
                ? snapshot
                : SnapshotEntry.builder()
                        .spec(picture.vms().get(request.of()).spec())
                        .build();
        if (request.network() == null && source.spec().clusterInterface().isEmpty()) {
            return Map.of();
        }
        if (request.network() != null
                && request.network().findValue("ports") != null
                && request.names().size() > 1) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "several clones cannot publish the same port: start one clone at a time, or omit -p");
        }
        Map<String, List<ResolvedSpec.Nic>> networks = new HashMap<>();
        request.names()
                .forEach(name -> networks.put(
                        name, CopyNetworks.ofClone(picture, source, request.of(), name, request.network())));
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
    private static Keeping options(Picture picture, String vm) {
        ResolvedSpec spec = picture.vms().get(vm).spec();
        spec.requireNoFolders();
        return new Keeping(false, SaveRestrictions.savesOnlyDisks(spec), 0);
    }

    public static void requireFree(Picture picture, String name) {
        if (picture.vms().containsKey(name)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "a VM named " + name + " already exists: choose another name with --name");
        }
    }
}
