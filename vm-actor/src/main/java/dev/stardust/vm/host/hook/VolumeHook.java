package dev.stardust.vm.host.hook;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.cluster.background.BlockingTasks.Step;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.service.HostServices;
import dev.stardust.vm.host.service.VmHook;
import dev.stardust.vm.machine.Preparation;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.OfflineMove;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.storage.HostVolumes;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/**
 * The named volumes of a VM and their replication. In a migration, the target creates each volume from the manifest of
 * its lowest layer, and the workers transfer all later writes. The commit decides which host owns the volumes. The target
 * already has a {@link ReadOnlyCopy} of each volume that the VM only reads.
 */
record VolumeHook(HostServices host) implements VmHook {
    /** Extra fields in the JSON of a migration offer, next to those of the VM's spec. */
    private record Offer(Map<String, Origin> volumeOrigins) {}

    private record Origin(String manifest, long sizeBytes) {}

    private HostVolumes volumes() {
        return host.disks().volumes();
    }

    private static List<VolumeMount> mounts(VmRecord vm) {
        return vm.spec().extras().volumes();
    }

    @Override
    public CompletionStage<RemoteMachine> start(Start start, Function<Start, CompletionStage<RemoteMachine>> next) {
        VmRecord vm = start.vm();
        return prepare(vm, start.source())
                .thenCompose(synced -> host.blocking().get(() -> host.disks().hold(mounts(vm))))
                .thenCompose(hold -> CompletableFuture.completedStage(start)
                        .thenCompose(next)
                        .whenComplete((machine, failure) -> hold.close()));
    }

    private CompletionStage<Void> prepare(VmRecord vm, StartSource source) {
        if (source instanceof StartSource.IncomingMigration) {
            return CompletableFuture.completedStage(null);
        }
        // A VM that 0.3 has put to sleep gets its mirrors when it wakes.
        return source instanceof StartSource.Wake
                ? replicate(vm)
                : host.policies().checkVolumes(vm).thenCompose(mountable -> replicate(vm));
    }

    private CompletionStage<Void> replicate(VmRecord vm) {
        return host.replicas()
                .map(replicas -> replicas.prepare(vm.spec()))
                .orElse(CompletableFuture.completedStage(null));
    }

    @Override
    public void prepare(Preparation machine) throws IOException {
        for (VolumeMount volume : machine.spec.extras().volumes()) {
            // The guest of any cached boot has yet to read its volumes.
            if (StartSource.of(machine.spec).mountsDisks() || machine.spec.isBooted()) {
                volumes().growth().catchUp(volume);
            }
            machine.disks.add(volumes().disk(volume));
        }
    }

    @Override
    public void sleep(Suspension suspension, Step next) throws IOException {
        host.disks().holding(mounts(suspension.vm()), next);
    }

    @Override
    public CompletionStage<?> outgoing(ResolvedSpec vm, ObjectNode offer) {
        if (vm.extras().volumes().isEmpty()) {
            return CompletableFuture.completedStage(null);
        }
        return host.blocking().run(() -> {
            Map<String, Origin> origins = new TreeMap<>();
            for (VolumeMount volume : vm.extras().volumes()) {
                ExtentMap map = ExtentMap.open(volumes().layers(volume.name()).extents());
                origins.put(volume.name(), new Origin(map.manifest().hex(), map.sizeBytes()));
            }
            offer.setAll((ObjectNode) Json.tree(new Offer(origins)));
        });
    }

    @Override
    public CompletionStage<?> incoming(Move move, String offer) {
        if (mounts(move.vm()).isEmpty()) {
            return CompletableFuture.completedStage(null);
        }
        Map<String, Origin> origins =
                Objects.requireNonNullElse(Json.read(offer, Offer.class).volumeOrigins(), Map.of());
        return move.stateCache().current().thenCompose(state -> host.blocking().run(() -> {
            for (VolumeMount volume : mounts(move.vm())) {
                if (volume.readOnly()) {
                    requireCopy(state, volume.name(), move.self());
                    continue;
                }
                if (MirrorHook.Offer.in(offer).contains(volume.name())) {
                    continue;
                }
                Origin origin = origins.get(volume.name());
                if (origin == null || !isElsewhere(state, volume, move)) {
                    throw new IOException("cannot migrate volume " + volume.name() + " to this host");
                }
                volumes().recreate(volume.name(), ChunkId.ofHex(origin.manifest()), origin.sizeBytes());
            }
        }));
    }

    private void requireCopy(ClusterState state, String volume, String self) throws IOException {
        if (!OfflineMove.isOn(state, volume, self) || Files.notExists(volumes().directory(volume))) {
            throw new IOException("this host has no copy of the read-only volume " + volume + ": try again");
        }
    }

    @Override
    public CompletionStage<?> moved(Move move, boolean stays) {
        if (stays || mounts(move.vm()).isEmpty()) {
            return CompletableFuture.completedStage(null);
        }
        return move.stateCache().current().thenCompose(state -> host.blocking().run(() -> {
            for (VolumeMount volume : mounts(move.vm())) {
                if (isElsewhere(state, volume, move)) {
                    volumes().delete(volume.name());
                }
            }
        }));
    }

    private static boolean isElsewhere(ClusterState state, VolumeMount volume, Move move) {
        return state.find(Kind.VOLUMES, volume.name())
                .filter(entry -> !entry.isOn(move.self()))
                .isPresent();
    }

    @Override
    public void removeLeftovers(List<VmRecord> running) throws IOException {
        volumes().removeLeftovers();
    }

    @Override
    public void reset(ResolvedSpec vm) throws IOException {
        for (VolumeMount volume : vm.extras().volumes()) {
            if (volume.rollsBack()) {
                host.replicas().ifPresent(replicas -> replicas.forget(volume.name())
                        .toCompletableFuture()
                        .join());
                volumes().deleteContent(volume.name());
            }
        }
    }
}
