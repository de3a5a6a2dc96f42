package dev.stardust.vm.snapshot.bundle;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StoredFile;
import dev.stardust.vm.state.StoredState;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;

/** Lists the stored data that the VM in a bundle needs. */
final class PackedContent {
    /** The size by which a save of persistent memory may exceed twice the limit of the regions. */
    private static final long SAVE_OVERHEAD_MIB = 64;

    private final PackedVm packed;
    private final ResolvedSpec vm;

    PackedContent(PackedVm packed) {
        this.packed = packed;
        this.vm = packed.vm();
    }

    StoredState state() {
        return StoredState.of(vm.state(), vm.hypervisor());
    }

    /** A manifest and the maximum size of its content. */
    record Part(String manifest, long mostBytes) {}

    /** Returns all manifests, in the order in which starting the VM needs them. */
    List<Part> parts() {
        List<Part> all = new ArrayList<>();
        ImageLinux linux = vm.linux();
        if (linux != null) {
            Stream.of(linux.kernel(), linux.initrd(), linux.modules())
                    .filter(Objects::nonNull)
                    .flatMap(StoredFile::manifests)
                    .forEach(manifest -> all.add(new Part(manifest, PackedVm.MOST_BOOT_BYTES)));
        }
        vm.boot().storedFiles().forEach(file -> all.add(new Part(file.manifest(), PackedVm.MOST_BOOT_BYTES)));
        if (packed.hasRegions()) {
            long maxMib = 2L * vm.extras().persistentMemory().maxMib() + SAVE_OVERHEAD_MIB;
            all.add(new Part(vm.extras().regions().manifest(), maxMib << 20));
        }
        if (packed.hasMemory()) {
            if (state().isManifest()) {
                all.add(new Part(state().id(), StoredState.MAX_BYTES));
            }
            all.add(new Part(vm.memory(), (long) vm.mappedMib() << 20));
        }
        vm.disks().forEach(disk -> all.add(new Part(disk.manifest(), Long.MAX_VALUE)));
        vm.extras().volumes().forEach(volume -> all.add(new Part(volume.content(), (long) volume.sizeMib() << 20)));
        JsonNode disc = vm.extras().devices().get("cd");
        if (disc != null) {
            all.add(new Part(disc.asText(), Long.MAX_VALUE));
        }
        return all;
    }

    /** Returns the VM's distinct chunks, in the order in which starting the VM needs them. */
    Set<ChunkId> chunks(ChunkSource source) throws IOException {
        Set<ChunkId> all = new LinkedHashSet<>();
        if (packed.hasMemory() && !state().isManifest()) {
            all.add(ChunkId.ofHex(state().id()));
        }
        for (Part part : parts()) {
            ManifestStore.forEach(
                    ChunkId.ofHex(part.manifest()), source, ManifestStore.MAX_EXTENTS, part.mostBytes(), all::add);
        }
        return all;
    }
}
