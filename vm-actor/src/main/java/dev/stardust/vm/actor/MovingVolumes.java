package dev.stardust.vm.actor;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.spec.VolumeMount;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Prepares and cleans up the volumes of migrating VMs on one host. The target creates each volume from the manifest of
 * its lowest layer, and the workers transfer all later writes. The migration's commit decides which host owns the
 * volumes.
 */
public record MovingVolumes(String self, Catalog catalog, LocalVmHost host) {
    /** Extra fields in the JSON of a migration offer, next to those of the VM's spec. */
    private record Offer(Map<String, Origin> volumeOrigins) {}

    private record Origin(String manifest, long sizeBytes) {}

    /** Returns the JSON that describes a VM and its volumes to the target host. */
    public CompletionStage<String> offered(ResolvedSpec vm) {
        if (vm.extras().volumes().isEmpty()) {
            return CompletableFuture.completedStage(Json.write(vm));
        }
        return host.blocking().get(() -> {
            Map<String, Origin> origins = new TreeMap<>();
            for (VolumeMount volume : vm.extras().volumes()) {
                ExtentMap map = ExtentMap.open(
                        host.disks().volumes().layers(volume.name()).extents());
                origins.put(volume.name(), new Origin(map.manifest().hex(), map.sizeBytes()));
            }
            ObjectNode offer = (ObjectNode) Json.tree(vm);
            return offer.setAll((ObjectNode) Json.tree(new Offer(origins))).toString();
        });
    }

    /** Creates the volumes of an incoming VM from the offer. */
    public CompletionStage<?> arrives(VmRecord vm, String offer) {
        if (vm.spec().extras().volumes().isEmpty()) {
            return CompletableFuture.completedStage(null);
        }
        Map<String, Origin> origins =
                Objects.requireNonNullElse(Json.read(offer, Offer.class).volumeOrigins(), Map.of());
        return catalog.current()
                .thenCompose(picture -> host.blocking().get(() -> {
                    for (VolumeMount volume : vm.spec().extras().volumes()) {
                        Origin origin = origins.get(volume.name());
                        if (origin == null || !isElsewhere(picture, volume)) {
                            throw new IOException("cannot migrate volume " + volume.name() + " to this host");
                        }
                        host.disks()
                                .volumes()
                                .recreate(volume.name(), ChunkId.ofHex(origin.manifest()), origin.sizeBytes());
                    }
                    return null;
                }))
                .thenCompose(made -> stays(vm));
    }

    /** Resumes volume replication for a VM that continues on this host, possibly with a later epoch. */
    public CompletionStage<?> stays(VmRecord vm) {
        return vm.spec().extras().volumes().isEmpty()
                ? CompletableFuture.completedStage(null)
                : host.blocking().get(() -> {
                    host.replicas().ifPresent(copies -> copies.resume(vm.spec(), vm.epoch()));
                    return null;
                });
    }

    /**
     * Deletes the local copies of a VM's volumes that another host now owns. Call it before the VM's local copy is
     * deleted.
     */
    public CompletionStage<?> leaves(String vm) {
        return host.find(vm).thenCompose(record -> {
            List<VolumeMount> volumes =
                    record.map(found -> found.spec().extras().volumes()).orElse(List.of());
            return volumes.isEmpty()
                    ? CompletableFuture.completedStage(null)
                    : catalog.current().thenCompose(picture -> host.blocking().get(() -> {
                        for (VolumeMount volume : volumes) {
                            if (isElsewhere(picture, volume)) {
                                host.disks().volumes().delete(volume.name());
                            }
                        }
                        return null;
                    }));
        });
    }

    private boolean isElsewhere(Picture picture, VolumeMount volume) {
        return picture.find(Kind.VOLUMES, volume.name())
                .filter(entry -> !entry.host().equals(self))
                .isPresent();
    }
}
