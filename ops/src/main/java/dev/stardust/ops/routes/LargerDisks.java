package dev.stardust.ops.routes;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.ring.RingTier;
import dev.stardust.ops.member.Member;
import dev.stardust.vm.catalog.ResolvedSpec;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/** Manifests of disks that are larger than their image: the same chunks, and a hole. Stored once for all such disks. */
final class LargerDisks implements ResolvedSpec.Sizes {
    private static final int MAX_KNOWN = 1000;

    /** One of before a collection may be gone. */
    private record Wanted(String manifest, long sizeBytes, long epoch) {}

    private final Supplier<Member> node;
    private final ConcurrentHashMap<Wanted, String> known = new ConcurrentHashMap<>();

    LargerDisks(Supplier<Member> node) {
        this.node = node;
    }

    @Override
    public String larger(String manifest, long sizeBytes) {
        if (known.size() > MAX_KNOWN) {
            known.clear();
        }
        return known.computeIfAbsent(
                new Wanted(manifest, sizeBytes, node.get().store().epoch()), this::make);
    }

    private String make(Wanted wanted) {
        RingTier chunks = node.get().chunks().tier();
        try {
            ChunkId made = ManifestStore.write(
                    ManifestStore.read(ChunkId.ofHex(wanted.manifest()), chunks).sized(wanted.sizeBytes()), chunks);
            chunks.sync();
            return made.hex();
        } catch (IOException e) {
            throw new UncheckedIOException(
                    "a disk of " + wanted.sizeBytes() + " bytes cannot be made: " + e.getMessage(), e);
        }
    }
}
