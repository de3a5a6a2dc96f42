package dev.stardust.vm.machine;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkMissingException;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.tier.memory.DiskCache;
import dev.stardust.chunk.tier.memory.MemoryTier;
import dev.stardust.chunk.volume.SharedMaps;
import dev.stardust.cluster.protocol.Causes;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Loads the boot set of a disk into the memory tier before a VM starts, and pins it there while VMs use the disk.
 */
public final class BootSets implements DiskCache {
    private static final Logger LOG = LoggerFactory.getLogger(BootSets.class);

    /** After this time the VM starts anyway, and waits for each chunk when it reads it. */
    private static final long TIMEOUT_S = 10;

    private record Pinned(List<ChunkId> chunks, Set<String> users) {}

    private final PrefetchLists lists;
    private final ChunkTier chunks;
    private final MemoryTier memory;
    private final SharedMaps maps;
    private final Map<ChunkId, Pinned> pinned = new HashMap<>();

    public BootSets(PrefetchLists lists, ChunkTier chunks, MemoryTier memory, SharedMaps maps) {
        this.lists = lists;
        this.chunks = chunks;
        this.memory = memory;
        this.maps = maps;
    }

    @Override
    public void use(String user, ChunkId root, Manifest manifest) {
        use(user, root, manifest, 0);
    }

    @Override
    public void use(String user, ChunkId root, Manifest manifest, long mappedBytes) {
        Optional<ChunkId> list = lists.listOf(root);
        if (list.isEmpty() || memory.limitBytes() == 0) {
            return;
        }
        try {
            fetch(List.of(list.get()));
            List<ChunkId> bootSet = lists.bootSet(manifest, list.get(), mappedBytes);
            pin(user, root, bootSet);
            List<ChunkId> absent =
                    bootSet.stream().filter(id -> !memory.has(id)).toList();
            if (fetch(absent)) {
                maps.refresh(root);
            }
            absent.forEach(memory::load);
        } catch (IOException | UncheckedIOException | CompletionException e) {
            LOG.info("starting VM {} without its boot set in memory: {}", user, Causes.text(e));
        }
    }

    @Override
    public void resume(String user, ChunkId root) {
        Optional<ChunkId> list = lists.listOf(root);
        try {
            if (list.isPresent() && chunks.has(list.get())) {
                // Pinned chunks are loaded at their next read.
                pin(user, root, lists.bootSet(ManifestStore.read(root, this::readLocal), list.get()));
            }
        } catch (IOException | UncheckedIOException e) {
            LOG.info("cannot pin the boot set of VM {}: {}", user, e.getMessage());
        }
    }

    private byte[] readLocal(ChunkId id) throws IOException {
        if (!chunks.has(id)) {
            throw new ChunkMissingException(id);
        }
        return chunks.fetch(id);
    }

    /** Returns whether a chunk had to be fetched. */
    private boolean fetch(List<ChunkId> ids) throws IOException {
        for (ChunkId id : ids) {
            if (!chunks.has(id)) {
                chunks.bring(ids)
                        .toCompletableFuture()
                        .orTimeout(TIMEOUT_S, TimeUnit.SECONDS)
                        .join();
                return true;
            }
        }
        return false;
    }

    private synchronized void pin(String user, ChunkId root, List<ChunkId> bootSet) {
        Pinned disk = pinned.computeIfAbsent(root, id -> {
            bootSet.forEach(memory::pin);
            return new Pinned(bootSet, new HashSet<>());
        });
        disk.users().add(user);
    }

    @Override
    public synchronized void release(String user) {
        pinned.values().removeIf(disk -> {
            boolean unused = disk.users().remove(user) && disk.users().isEmpty();
            if (unused) {
                disk.chunks().forEach(memory::unpin);
            }
            return unused;
        });
    }
}
