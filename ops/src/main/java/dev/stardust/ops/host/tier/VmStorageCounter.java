package dev.stardust.ops.host.tier;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkMover;
import dev.stardust.chunk.store.FingerprintMap;
import dev.stardust.chunk.store.SegmentDirectory;
import dev.stardust.chunk.store.TierLevel;
import dev.stardust.chunk.tier.memory.MemoryTier;
import dev.stardust.chunk.volume.DiskUsage;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.SharedMaps;
import dev.stardust.ops.resource.Tiers;
import dev.stardust.vm.machine.SpareLinks;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** Counts in which tiers the disks of a VM are, and how much of them other VMs and volumes on the host also use. */
record VmStorageCounter(ChunkMover store, MemoryTier memory, SharedMaps maps) {
    Tiers.VmStorage count(Path data, String vm, List<String> volumes) throws IOException {
        try (FingerprintMap unshared = new FingerprintMap()) {
            return count(data, vm, volumes, unshared);
        }
    }

    private Tiers.VmStorage count(Path data, String vm, List<String> volumes, FingerprintMap unshared)
            throws IOException {
        Set<Path> owners = new HashSet<>(Set.of(DataLayout.vms(data).resolve(vm)));
        volumes.forEach(volume -> owners.add(DataLayout.volumes(data).resolve(volume)));
        Map<ChunkId, DiskInUse> own = new HashMap<>();
        Map<ChunkId, DiskInUse> others = new HashMap<>();
        for (DiskInUse disk : DiskInUse.all(data)) {
            if (!SpareLinks.isSpare(disk.owner())) {
                (owners.contains(disk.owner()) ? own : others).put(disk.root(), disk);
            }
        }
        boolean allShared = others.keySet().containsAll(own.keySet());

        Map<TierLevel, Long> bytes = new EnumMap<>(TierLevel.class);
        long total = 0;
        for (ExtentMap map : open(own.values())) {
            for (int i = 0; i < map.count(); i++) {
                ChunkId id = map.id(i);
                if (unshared.put(ChunkMover.fingerprint(id), map.length(i)) == 0) {
                    total += map.length(i);
                    bytes.merge(
                            memory.has(id)
                                    ? TierLevel.L1
                                    : store.directoryOf(id)
                                            .map(SegmentDirectory::level)
                                            .orElse(TierLevel.PEERS),
                            (long) map.length(i),
                            Long::sum);
                }
            }
        }
        long shared = allShared ? total : 0;
        for (ExtentMap map : open(allShared ? List.of() : others.values())) {
            for (int i = 0; i < map.count(); i++) {
                shared += unshared.put(ChunkMover.fingerprint(map.id(i)), 0);
            }
        }
        long written = 0;
        for (Path owner : owners) {
            written += writtenBytes(owner);
        }
        return new Tiers.VmStorage(
                total,
                bytes.getOrDefault(TierLevel.L1, 0L),
                bytes.getOrDefault(TierLevel.L2, 0L),
                bytes.getOrDefault(TierLevel.L3, 0L),
                bytes.getOrDefault(TierLevel.PEERS, 0L),
                shared,
                written);
    }

    private List<ExtentMap> open(Collection<DiskInUse> disks) throws IOException {
        List<ExtentMap> opened = new ArrayList<>();
        for (DiskInUse disk : disks) {
            Optional<ExtentMap> shared = maps.find(disk.root());
            opened.add(shared.isPresent() ? shared.get() : ExtentMap.open(disk.file()));
        }
        return opened;
    }

    private static long writtenBytes(Path owner) throws IOException {
        long bytes = 0;
        try (DirectoryStream<Path> files = Files.newDirectoryStream(
                owner, file -> file.getFileName().toString().matches("(.*\\.)?delta(\\.[0-9]+)?"))) {
            for (Path file : files) {
                bytes += DiskUsage.allocatedBytes(file);
            }
        } catch (NoSuchFileException e) {
            // The VM has not started yet, or its layers are being replaced.
        }
        return bytes;
    }
}
