package dev.stardust.vm.host.move;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.DurableDirectory;
import dev.stardust.chunk.store.FreeSpaceReserve;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.DiskChunks;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.chunk.volume.SharedMaps;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.vm.host.service.HostServices;
import dev.stardust.vm.host.service.LocalVmHost;
import dev.stardust.vm.host.service.VmHook;
import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.OfflineMove;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.storage.HostVolumes;
import dev.stardust.vm.storage.mirror.CopyTransfer;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads and writes the data that an offline move carries, in blocks of 4 KiB. A disk or volume consists of its original
 * manifest, which the cluster has, the chunks that have replaced parts of it, and the blocks of its deltas. Those blocks go from host to
 * host, and never enter the chunk store. Methods block.
 */
public final class MovedData {
    private static final Logger LOG = LoggerFactory.getLogger(MovedData.class);
    private static final int BLOCK_BYTES = DeltaVolume.BLOCK_BYTES;

    /** What a {@link Part} is. */
    public enum Type {
        DISK,
        VOLUME,
        FILE
    }

    /**
     * One disk, volume or file.
     *
     * @param owner the name of the VM or the volume
     * @param item the number of the disk, or the key of the file in {@link VmHook#storedFiles}
     * @param origin the original manifest; empty for a file
     * @param blocks the number of blocks with data that differ from the original manifest
     * @param chunks null for a file
     */
    public record Part(
            Type type, String owner, String item, String origin, long sizeBytes, long blocks, DiskChunks chunks) {
        private DiskName disk() {
            return type == Type.VOLUME ? DiskName.ofVolume(owner) : new DiskName(owner, Integer.parseInt(item));
        }
    }

    /** Receives the blocks of a file, in ascending order. */
    public interface BlockSink {
        void accept(long block, long address) throws IOException;
    }

    /** Writes the blocks of a file. Closing it makes them durable. */
    public interface Writer extends BlockSink, Closeable {}

    private final HostServices host;
    private final ChunkTier chunks;
    private final MovingDisks disks;

    public MovedData(LocalVmHost host, ChunkTier chunks, MovingDisks disks) {
        this.disks = disks;
        this.host = host.services();
        this.chunks = chunks;
    }

    /**
     * Lists the parts that exist on this host. The numbers of blocks are estimates while a guest is running.
     *
     * @param skipped the names of the mirrors, which need not be sent
     */
    public List<Part> list(Collection<String> vms, List<String> volumes, Collection<String> skipped)
            throws IOException {
        List<Part> parts = new ArrayList<>();
        for (String vm : vms) {
            ResolvedSpec spec =
                    host.records().spec(vm).orElseThrow(() -> new IOException("this host has no record of VM " + vm));
            for (int i = 0; i < spec.disks().size() && Files.isDirectory(host.directory(vm)); i++) {
                DiskLayers layers = HostDisks.layers(host.directory(vm), i);
                if (!spec.disks().get(i).readOnly()
                        && Files.exists(layers.delta())
                        && !skipped.contains(DiskReplicas.name(spec, i))) {
                    parts.add(describe(Type.DISK, vm, Integer.toString(i), layers));
                }
            }
            for (Map.Entry<String, Path> file : files(vm).entrySet()) {
                if (Files.isRegularFile(file.getValue(), LinkOption.NOFOLLOW_LINKS)) {
                    long size = Files.size(file.getValue());
                    parts.add(new Part(Type.FILE, vm, file.getKey(), "", size, blocksOf(size), null));
                }
            }
        }
        for (String volume : volumes) {
            if (Files.exists(host.disks().volumes().directory(volume)) && !skipped.contains(volume)) {
                parts.add(
                        describe(Type.VOLUME, volume, "", host.disks().volumes().layers(volume)));
            }
        }
        return parts;
    }

    private static long blocksOf(long bytes) {
        return (bytes + BLOCK_BYTES - 1) / BLOCK_BYTES;
    }

    private Map<String, Path> files(String vm) throws IOException {
        Map<String, Path> files = new TreeMap<>();
        host.hooks().storedFiles(vm, files);
        return files;
    }

    private Path file(Part part) throws IOException {
        return Optional.ofNullable(files(part.owner()).get(part.item()))
                .orElseThrow(() -> new IOException("this host does not know the file '" + part.item() + "' of VM "
                        + part.owner() + ": upgrade its node"));
    }

    private Part describe(Type type, String owner, String item, DiskLayers layers) throws IOException {
        try (MachineDisk disk = open(layers, MachineDisk.Use.FROZEN)) {
            String origin = SharedMaps.rootOf(layers.extents()).hex();
            long blocks = disk.transfer().countWrittenData();
            return new Part(
                    type,
                    owner,
                    item,
                    origin,
                    disk.sizeBytes(),
                    blocks,
                    disk.transfer().chunks());
        }
    }

    private MachineDisk open(DiskLayers layers, MachineDisk.Use use) throws IOException {
        return MachineDisk.open(layers, MachineDisk.BaseLayer.of(chunks), use);
    }

    /** Opens a disk or volume that nothing writes to. */
    public MachineDisk openDisk(Part part) throws IOException {
        return open(disks.layers(part.disk()), MachineDisk.Use.READ);
    }

    /** Reads the blocks of a file. */
    public void readFile(Part part, BlockSink sink) throws IOException {
        try (MappedMemory block = MappedMemory.anonymous(BLOCK_BYTES);
                NativeFile file = NativeFile.openRead(file(part))) {
            for (long b = 0; b < part.blocks(); b++) {
                NativeBuffer.zero(block.address(), BLOCK_BYTES);
                file.read(b * BLOCK_BYTES, block.address(), lengthOf(part, b));
                sink.accept(b, block.address());
            }
        }
    }

    private static int lengthOf(Part part, long block) throws IOException {
        if (block >= blocksOf(part.sizeBytes())) {
            throw new IOException("block " + block + " is beyond the end of the data of " + part.owner());
        }
        return (int) Math.min(BLOCK_BYTES, part.sizeBytes() - block * BLOCK_BYTES);
    }

    /** Fails unless this host's disks have space for the blocks of these parts, and for further blocks of disks. */
    public void requireSpace(List<Part> parts, long moreBlocks) throws IOException {
        long blocks = blocksOf(parts) + moreBlocks;
        List<Part> saves = parts.stream().filter(MovedData::isSave).toList();
        Optional<Path> device = saves.isEmpty()
                ? Optional.empty()
                : host.persistent().orElseThrow().directories().device();
        if (device.isPresent() && !Files.getFileStore(device.get()).equals(Files.getFileStore(host.data()))) {
            requireSpace(blocksOf(saves), device.get(), "its device for saves");
            blocks -= blocksOf(saves);
        }
        requireSpace(blocks, host.data(), "its disk");
    }

    public static long blocksOf(List<Part> parts) {
        return parts.stream().mapToLong(Part::blocks).sum();
    }

    private static void requireSpace(long blocks, Path directory, String disk) throws IOException {
        long missing = FreeSpaceReserve.missing(directory, blocks * BLOCK_BYTES);
        if (missing > 0) {
            throw new IOException(disk + " needs " + ((missing >> 20) + 1)
                    + " MiB more free space. Free space there, or choose another target host");
        }
    }

    private static boolean isSave(Part part) {
        return part.type() == Type.FILE && part.item().equals(VmHook.MEMORY_SAVE);
    }

    /** Creates the chunk fetch of one move. {@code mibPerSecond} is 0 for no limit. */
    public ChunkFetch newFetch(int mibPerSecond, CompletableFuture<?> cancelled) {
        return disks.newFetch(mibPerSecond, cancelled);
    }

    /** See {@link MovingDisks#followCopies}. */
    public CopyTransfer followCopies(OfflineMove move, ClusterState state, int mibPerSecond) {
        return disks.followCopies(
                move.copies() ? move.volumes() : move.mirrors(state), move.id(), move.target(), mibPerSecond);
    }

    /**
     * Creates a disk or volume, and fetches its chunks from any host that has them. If the part names its chunks, the
     * disk may also get blocks that the sender must compare. Closing the disk makes it durable.
     */
    public MachineDisk createDisk(Part part, ChunkFetch fetch) throws IOException {
        ChunkId origin = ChunkId.ofHex(part.origin());
        disks.fetch(part.disk(), Objects.requireNonNullElse(part.chunks(), new DiskChunks(part.origin(), null)), fetch);
        if (part.type() == Type.VOLUME) {
            host.disks().volumes().recreate(part.owner(), origin, part.sizeBytes());
            MoveMark.INCOMPLETE.set(host.disks().volumes().directory(part.owner()));
        } else {
            disks.create(part.disk(), origin);
        }
        if (part.chunks() != null) {
            disks.fill(part.disk(), part.chunks(), fetch);
        }
        return open(disks.layers(part.disk()), MachineDisk.Use.WRITE);
    }

    /** Keeps the blocks of the disks and volumes that this host is about to delete, for a later move to it. */
    public void keep(List<Part> parts) {
        parts.stream().filter(part -> part.type() != Type.FILE).forEach(part -> disks.keep(part.disk()));
    }

    public Writer createFile(Part part) throws IOException {
        if (isSave(part)) {
            host.persistent().orElseThrow().directories().prepare(part.owner());
        }
        Path path = file(part);
        DurableDirectory.create(path.getParent());
        NativeFile file = NativeFile.create(path);
        return new Writer() {
            @Override
            public void accept(long block, long address) throws IOException {
                file.write(block * BLOCK_BYTES, address, lengthOf(part, block));
            }

            @Override
            public void close() throws IOException {
                try (file) {
                    file.sync();
                }
                NativeFile.syncDirectory(path.getParent());
            }
        };
    }

    /**
     * Deletes the copies of volumes that an interrupted move has left on the host that does not own them. Does not block,
     * and logs a failure.
     *
     * @param migrated the volumes that live migrations have left behind, which have no {@link MoveMark}
     */
    public CompletionStage<Void> removeLeftovers(ClusterState state, String self, Set<String> migrated) {
        return host.blocking()
                .run(() -> removeLeftoverVolumes(state, self, migrated))
                .exceptionally(failure -> {
                    LOG.warn("cannot clean up after an interrupted move of a volume: {}", Causes.text(failure));
                    return null;
                });
    }

    private void removeLeftoverVolumes(ClusterState state, String self, Set<String> migrated) throws IOException {
        HostVolumes volumes = host.disks().volumes();
        for (String volume : volumes.names()) {
            Path directory = volumes.directory(volume);
            boolean stays = OfflineMove.isOn(state, volume, self)
                    || OfflineMove.hasFailedOver(state, self, state.usersOf(volume));
            boolean moved = MoveMark.MOVING.isSet(directory) || migrated.contains(volume);
            if (MoveMark.INCOMPLETE.isSet(directory) || (moved && !stays)) {
                volumes.delete(volume);
            } else {
                MoveMark.clearIfOwned(state, volume, self, directory);
            }
        }
    }

    /** Marks volumes as incomplete, so that {@link #removeLeftovers} deletes them. Does not block. */
    public CompletionStage<Void> markIncomplete(Set<String> volumes) {
        return host.blocking().run(() -> {
            for (String volume : volumes) {
                MoveMark.INCOMPLETE.set(host.disks().volumes().directory(volume));
            }
        });
    }

    /** Returns the names and ids of this host's complete volumes. A missing id is empty. Does not block. */
    public CompletionStage<Map<String, String>> volumeIds() {
        return host.blocking().get(() -> {
            Map<String, String> ids = host.disks().volumes().ids();
            host.disks().volumes().names().forEach(volume -> ids.putIfAbsent(volume, ""));
            ids.keySet()
                    .removeIf(volume ->
                            MoveMark.INCOMPLETE.isSet(host.disks().volumes().directory(volume)));
            return ids;
        });
    }
}
