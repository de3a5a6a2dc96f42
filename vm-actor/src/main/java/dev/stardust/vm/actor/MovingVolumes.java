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
 * A host's part for the volumes of VMs that migrate. The target begins with the lowest layer's manifest, and the workers bring all that was
 * written over that; the migration's commit says whose they are.
 */
public record MovingVolumes(String self, Catalog catalog, LocalVmHost host) {
    /** In the JSON of an offered VM, beside the fields of its spec. */
    private record Offer(Map<String, Origin> volumeOrigins) {}

    private record Origin(String manifest, long sizeBytes) {}

    /** What the target is told of a VM. */
    public CompletionStage<String> offered(ResolvedSpec vm) {
        if (vm.extras().volumes().isEmpty()) {
            return CompletableFuture.completedStage(Json.write(vm));
        }
        return host.get(() -> {
            Map<String, Origin> origins = new TreeMap<>();
            for (VolumeMount volume : vm.extras().volumes()) {
                ExtentMap map =
                        ExtentMap.open(host.volumes().layers(volume.name()).extents());
                origins.put(volume.name(), new Origin(map.manifest().hex(), map.sizeBytes()));
            }
            ObjectNode offer = (ObjectNode) Json.tree(vm);
            return offer.setAll((ObjectNode) Json.tree(new Offer(origins))).toString();
        });
    }

    /** Makes room for those of a VM that was offered so. */
    public CompletionStage<?> arrives(VmRecord vm, String offer) {
        if (vm.spec().extras().volumes().isEmpty()) {
            return CompletableFuture.completedStage(null);
        }
        Map<String, Origin> origins =
                Objects.requireNonNullElse(Json.read(offer, Offer.class).volumeOrigins(), Map.of());
        return catalog.current()
                .thenCompose(picture -> host.get(() -> {
                    for (VolumeMount volume : vm.spec().extras().volumes()) {
                        Origin origin = origins.get(volume.name());
                        if (origin == null || !isElsewhere(picture, volume)) {
                            throw new IOException("volume " + volume.name() + " cannot move to this host");
                        }
                        host.volumes().begin(volume.name(), ChunkId.ofHex(origin.manifest()), origin.sizeBytes());
                    }
                    return null;
                }))
                .thenCompose(made -> stays(vm));
    }

    /** A VM goes on here, maybe at a later epoch. */
    public CompletionStage<?> stays(VmRecord vm) {
        return vm.spec().extras().volumes().isEmpty()
                ? CompletableFuture.completedStage(null)
                : host.get(() -> {
                    host.replicas().ifPresent(copies -> copies.resume(vm));
                    return null;
                });
    }

    /** This host's copy of a VM is about to go: so do its volumes, if another host has them. */
    public CompletionStage<?> leaves(String vm) {
        return host.find(vm).thenCompose(record -> {
            List<VolumeMount> volumes =
                    record.map(found -> found.spec().extras().volumes()).orElse(List.of());
            return volumes.isEmpty()
                    ? CompletableFuture.completedStage(null)
                    : catalog.current()
                            .thenCompose(picture -> host.get(() -> {
                                for (VolumeMount volume : volumes) {
                                    if (isElsewhere(picture, volume)) {
                                        host.volumes().delete(volume.name());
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
