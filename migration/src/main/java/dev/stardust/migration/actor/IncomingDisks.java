package dev.stardust.migration.actor;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.DiskChunks;
import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.RoundProgress;
import dev.stardust.migration.worker.MigrationOps;
import dev.stardust.vm.host.move.ChunkFetch;
import dev.stardust.vm.host.move.DiskName;
import dev.stardust.vm.host.move.MovingDisks;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Mirrors;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.storage.mirror.CopyTransfer;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** Gives the disks of one incoming VM the content that its source need not send. The steps block. */
final class IncomingDisks {
    /** A session field: the bytes that the target has fetched as chunks, or received for standby copies. */
    private static final String FETCHED_BYTES = "fetchedBytes";

    private final MovingDisks disks;
    private final ResolvedSpec vm;
    /** The offered chunks, and after {@link #fetch} those that the disks start from. */
    private final Map<Integer, DiskChunks> chunks;

    private final Map<Integer, DiskChunks> withOptionalOverlay;
    private final CompletableFuture<?> cancelled = new CompletableFuture<>();
    private final ChunkFetch fetch;
    private final CopyTransfer copies;
    private final long startNs = System.nanoTime();

    IncomingDisks(MovingDisks disks, ResolvedSpec vm, Attempt attempt, OfferFields offer) {
        this.disks = disks;
        this.vm = vm;
        chunks = offer.chunks();
        withOptionalOverlay = offer.withOptionalOverlay();
        fetch = disks.newFetch(offer.mibPerSecond(), cancelled);
        copies = disks.followCopies(Mirrors.namesOf(vm), attempt.id(), attempt.target(), offer.mibPerSecond());
        int own = vm.disks().size();
        List<VolumeMount> volumes = vm.extras().volumes();
        for (int position : chunks.keySet()) {
            if (position < 0
                    || position >= own + volumes.size()
                    || (position < own
                            ? vm.disks().get(position).readOnly()
                            : volumes.get(position - own).readOnly())) {
                throw new IllegalStateException("the source offered a disk that the VM cannot write to");
            }
        }
    }

    void cancel() {
        cancelled.complete(null);
    }

    /** Counts the chunks like the blocks of a first round. */
    RoundProgress soFar() {
        return new RoundProgress(
                        1,
                        fetch.doneBytes() / DeltaVolume.BLOCK_BYTES,
                        fetch.totalBytes() / DeltaVolume.BLOCK_BYTES,
                        TimeUnit.NANOSECONDS.toMicros(System.nanoTime() - startNs))
                .plus(copies.doneBlocks(), copies.totalBlocks());
    }

    /** Fetches the chunks of the VM's own disks and of the volumes that it writes to. */
    void fetch() throws IOException {
        chunks.putAll(disks.chunksToFetch(vm, withOptionalOverlay));
        for (int position = 0; position < vm.disks().size(); position++) {
            if (!chunks.containsKey(position)) {
                disks.fetch(
                        DiskName.of(vm, position),
                        new DiskChunks(vm.disks().get(position).manifest(), null),
                        fetch);
            }
        }
        for (Map.Entry<Integer, DiskChunks> disk : chunks.entrySet()) {
            disks.fetch(DiskName.of(vm, disk.getKey()), disk.getValue(), fetch);
        }
    }

    /** Creates the layers. The volumes must exist with their original content. */
    void fill() throws IOException {
        for (Map.Entry<Integer, DiskChunks> disk : chunks.entrySet()) {
            DiskName name = DiskName.of(vm, disk.getKey());
            if (disk.getKey() < vm.disks().size()) {
                disks.create(name, ChunkId.ofHex(vm.disks().get(disk.getKey()).manifest()));
            }
            disks.fill(name, disk.getValue(), fetch);
        }
    }

    static long fetchedBytesIn(String session) {
        return session.contains(FETCHED_BYTES)
                ? Json.read(session, JsonNode.class).path(FETCHED_BYTES).asLong()
                : 0;
    }

    String addedTo(String session) {
        return JsonFields.with(
                session,
                Map.of(FETCHED_BYTES, fetch.wireBytes() + copies.receivedBytes(), MigrationOps.DISK_CHUNKS, chunks));
    }
}
