package dev.stardust.vm.host.move;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.DurableDirectory;
import dev.stardust.chunk.store.WriterLease;
import dev.stardust.chunk.volume.DiskChunks;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.DiskSeed;
import dev.stardust.chunk.volume.Volume;
import dev.stardust.chunk.volume.WriteBatch;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.host.service.HostServices;
import dev.stardust.vm.host.service.LocalVmHost;
import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ReplicaEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.storage.mirror.CopyTransfer;
import dev.stardust.vm.worker.mirror.CopyPaths;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Lets disks and volumes move with as few blocks as possible. An incoming disk starts as the sender's chunks, below
 * this host's best guess at the rest: the copy from an earlier stay, or the volume's replica. Thread-safe; methods
 * block.
 */
public final class MovingDisks {
    private static final Logger LOG = LoggerFactory.getLogger(MovingDisks.class);

    private final HostServices host;
    private final ChunkNode chunks;
    private final StateCache stateCache;
    private final KeptDisks kept;
    private final DiskSeed seed;

    public MovingDisks(LocalVmHost host, ChunkNode chunks, StateCache stateCache, KeptDisks kept) {
        this.host = host.services();
        this.chunks = chunks;
        this.stateCache = stateCache;
        this.kept = kept;
        seed = new DiskSeed(this.host.disks().maps(), chunks.tier());
    }

    /** Creates the chunk fetch of one move. {@code mibPerSecond} is 0 for no limit. */
    public ChunkFetch newFetch(int mibPerSecond, CompletableFuture<?> cancelled) {
        return new ChunkFetch(chunks, mibPerSecond, cancelled);
    }

    /** Starts to limit and to count the copies that a move creates of the mirrors among these names. Does not block. */
    public CopyTransfer followCopies(List<String> names, String attempt, String target, int mibPerSecond) {
        CopyTransfer transfer = new CopyTransfer(attempt, target, mibPerSecond);
        host.mirrors().ifPresent(mirrors -> mirrors.follow(names, transfer));
        return transfer;
    }

    DiskLayers layers(DiskName disk) throws IOException {
        return disk.isVolume()
                ? host.disks().volumes().layers(disk.owner())
                : HostDisks.layers(host.directory(disk.owner()), disk.number());
    }

    /** Keeps the data of the disks and volumes that a departing VM writes to. Logs a failure. */
    public void keep(ResolvedSpec vm) {
        for (int i = 0; i < vm.disks().size(); i++) {
            keep(new DiskName(vm.name(), i));
        }
        vm.extras().volumes().stream()
                .filter(volume -> !volume.readOnly())
                .forEach(volume -> keep(DiskName.ofVolume(volume.name())));
    }

    /** Keeps the data of a disk that is about to be deleted here, for its return. Logs a failure. */
    void keep(DiskName disk) {
        try {
            DiskLayers layers = layers(disk);
            // The files of a mirror stay as a standby copy.
            if (!new CopyPaths(layers.extents(), layers.delta()).isMirrored()) {
                kept.keep(disk, layers);
            }
        } catch (IOException e) {
            LOG.debug("{} has no files to keep: {}", disk, e.toString());
        }
    }

    /**
     * Chooses the disks whose deduplicated writes a live migration sends as blocks, and returns the chunks that this host
     * must fetch instead. See {@link OverlayChoice}.
     */
    public Map<Integer, DiskChunks> chunksToFetch(ResolvedSpec vm, Map<Integer, DiskChunks> offered)
            throws IOException {
        OverlayChoice choice = new OverlayChoice(chunks.tier(), (long) vm.memoryMib() << 20);
        Map<Integer, DiskChunks> wanted = new TreeMap<>(offered);
        for (Map.Entry<Integer, DiskChunks> disk : wanted.entrySet()) {
            if (!hasEarlierContent(DiskName.of(vm, disk.getKey()))) {
                disk.setValue(choice.choose(disk.getValue()));
            }
        }
        return wanted;
    }

    /** A kept copy provides chunks without a transfer, and a replica is applied only beside the overlay. */
    private boolean hasEarlierContent(DiskName disk) {
        return kept.find(disk).isPresent()
                || (disk.isVolume()
                        && stateCache.now().find(Kind.REPLICAS, disk.owner()).isPresent());
    }

    /**
     * Fetches the chunks that this host lacks. A VM's own disk gets those of loading images later. Call it before the
     * disk is created, which would fetch them too.
     */
    public void fetch(DiskName disk, DiskChunks wanted, ChunkFetch fetch) throws IOException {
        List<ChunkId> roots = Stream.of(wanted.ground(), wanted.overlay())
                .filter(Objects::nonNull)
                .map(ChunkId::ofHex)
                .toList();
        WriterLease lease = chunks.store().lease();
        try (lease;
                Volume earlier = openKept(disk)) {
            fetch.manifests(roots, earlier, disk.isVolume() ? Set.of() : chunksOfLoadingImages());
        }
    }

    /** These chunks may not be on any host yet, and a move must not depend on the image's server. */
    private Set<ChunkId> chunksOfLoadingImages() {
        Set<ChunkId> ids = new HashSet<>();
        for (String disk : stateCache.now().all(Kind.IMAGE_LOADS).keySet()) {
            try {
                Manifest manifest = ManifestStore.read(ChunkId.ofHex(disk), chunks.tier());
                for (int i = 0; i < manifest.count(); i++) {
                    ids.add(manifest.id(i));
                }
            } catch (IOException | UncheckedIOException e) {
                // The move may not need this image.
                LOG.info("cannot read the manifest {} of a loading image: {}", disk, Causes.text(e));
            }
        }
        return ids;
    }

    private Volume openKept(DiskName disk) {
        try {
            Optional<Path> file = kept.find(disk);
            return file.isEmpty() ? null : seed.openEarlier(file.get());
        } catch (IOException e) {
            logUnused("the kept copy", disk, e);
            return null;
        }
    }

    /** Creates a VM's own disk with its original content, which need not be on this host. */
    public void create(DiskName disk, ChunkId origin) throws IOException {
        DurableDirectory.create(host.directory(disk.owner()));
        host.disks()
                .maps()
                .linkTrustingIndex(layers(disk).extents(), ManifestStore.read(origin, chunks.tier()), origin);
    }

    /** Fills a disk that has its original content, after {@link #fetch}. Its deltas must then be compared. */
    public void fill(DiskName disk, DiskChunks wanted, ChunkFetch fetch) throws IOException {
        DiskLayers layers = seed.addChunks(layers(disk), wanted);
        Optional<Path> earlier = kept.find(disk);
        if (earlier.isPresent()) {
            try {
                seed.adopt(layers, earlier.get());
            } catch (IOException e) {
                logUnused("the kept copy", disk, e);
                Files.deleteIfExists(earlier.get());
            }
        }
        Optional<ReplicaEntry> replica =
                disk.isVolume() ? stateCache.now().find(Kind.REPLICAS, disk.owner()) : Optional.empty();
        if (replica.isPresent()) {
            try {
                applyReplica(disk, layers, replica.get(), fetch);
            } catch (IOException e) {
                logUnused("the replica", disk, e); // The source may have compacted it meanwhile.
            }
        }
    }

    private void applyReplica(DiskName disk, DiskLayers layers, ReplicaEntry replica, ChunkFetch fetch)
            throws IOException {
        ChunkId base = ChunkId.ofHex(replica.base());
        WriterLease lease = chunks.store().lease();
        try (lease) {
            try (Volume earlier = seed.openEarlier(layers.delta(layers.top()))) {
                fetch.manifests(List.of(base), earlier, Set.of());
            }
            List<WriteBatch> batches = replica.batches() == 0
                    ? List.of()
                    : replica.chain(chunks.tier()).stream()
                            .map(Map.Entry::getValue)
                            .toList();
            fetch.bring(
                    batches.stream().flatMap(batch -> batch.chunks().stream()).toList());
            seed.overwrite(layers, base, batches, fetch::step);
        }
        LOG.debug("{} starts from its replica", disk);
    }

    private static void logUnused(String what, DiskName disk, IOException why) {
        LOG.info("cannot use {} of {}, so more blocks are sent: {}", what, disk, Causes.text(why));
    }
}
