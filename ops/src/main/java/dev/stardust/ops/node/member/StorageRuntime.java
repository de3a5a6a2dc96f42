package dev.stardust.ops.node.member;

import dev.stardust.chunk.format.DiskFile;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.ring.ChunkPeers;
import dev.stardust.chunk.s3.Bucket;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.chunk.s3.BucketUrl;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.tier.memory.MappedChunks;
import dev.stardust.chunk.tier.memory.MemoryTier;
import dev.stardust.chunk.volume.lazy.DiskRepairer;
import dev.stardust.chunk.volume.lazy.LazyDisks;
import dev.stardust.cluster.ring.RingView;
import dev.stardust.cluster.security.cipher.AesGcm;
import dev.stardust.cluster.stream.AeronDriver;
import dev.stardust.cluster.stream.DatagramSize;
import dev.stardust.cluster.stream.StreamTransport;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.Sockets;
import dev.stardust.ops.host.WorkerEventRouter;
import dev.stardust.ops.host.tier.GuestChunks;
import dev.stardust.ops.host.tier.HostTiers;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.ops.setup.config.TierSettings;
import dev.stardust.ops.setup.host.SharedMemoryDirectory;
import dev.stardust.vm.host.service.FirstReads;
import dev.stardust.vm.host.service.VmDisks;
import dev.stardust.vm.machine.BootSets;
import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.memory.persistent.SaveDirectories;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.Leftovers;
import dev.stardust.vm.worker.client.DiskOwners;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Starts the storage components of a node: the chunk store, the transport between hosts, and lazy loading of disks. */
final class StorageRuntime {
    private static final Logger LOG = LoggerFactory.getLogger(StorageRuntime.class);

    /** The rest of a disk is loaded once its guest has not waited for a read for this long. Tests raise it. */
    private static final long QUIET_MS = Long.getLong("stardust.lazy.quiet.ms", 10_000);

    /** How long the reads of a starting VM are recorded, for prefetching at later starts. */
    private static final long RECORD_READS_MS = 20_000;

    private static final Path SHARED_MEMORY = Path.of("/dev/shm");

    private final AeronDriver aeron;
    private final ChunkStore store;
    private final ChunkNode chunks;
    private final BucketTier buckets;
    private final FirstReads firstReads;
    private final WorkerEventRouter machineEvents;
    private final VmDisks disks;
    private final HostTiers tiers;
    private final SaveDirectories saves;

    StorageRuntime(NodeRuntime member, ChunkPeers peers, Components components) throws IOException {
        Settings settings = member.settings();
        Path data = settings.data();
        AesGcm.loadLibrary(); // Imports hash with libgcrypt only once it is loaded.
        int datagramBytes = DatagramSize.of(InetAddress.getByName(settings.bind()), settings.mtu());
        aeron = components.add(AeronDriver.start(StartSpace.aeron(data), datagramBytes, Sockets::setOption));
        aeron.budget().limitTo((long) settings.bandwidthMibs() << 20);
        StreamTransport transport = components
                .add(aeron.connect(member.streamEndpoint()))
                .reserving()
                .sealing(member.tlsStage().dialsTls());
        TierSettings tierSettings = TierSettings.of(settings.storage());
        saves = components.add(SaveDirectories.open(data, tierSettings.saves()));
        store = components.add(tierSettings.openStore(DataLayout.segments(data)).compressing(settings.zstdLevel()));
        EncryptionRuntime.unlock(store, data);
        new Leftovers(data).delete(DataLayout.temporary(data), DiskFile::removeLeftovers);
        member.stateCache().holdBy(store);
        RingView ring = new RingView();
        components.add(ring.follow(member.kvStore()));
        chunks = components.add(new ChunkNode(member.identity().hostId(), store, transport, ring, peers));
        chunks.sparing(() -> member.stateCache().now().full());
        buckets = components.add(new BucketTier(
                chunks,
                member.kvStore(),
                member.identity().cluster(),
                Optional.ofNullable(settings.storage().get("--l4-url")).map(url -> BucketUrl.parse(url, Map.of())),
                // These URLs already name their server.
                url -> Bucket.open(BucketUrl.parse(url, Map.of()), System.getenv(), data, aeron.budget())));
        buckets.warmUp(data);
        chunks.setRemote(buckets);
        MemoryTier memory = memoryTier(settings, store, components);
        ChunkTier ringTier = chunks.tier();
        LazyDisks arrivals = components.add(new LazyDisks(store, ringTier, QUIET_MS));
        firstReads = new FirstReads(member.kvStore(), chunks::tier, arrivals, RECORD_READS_MS, member.blocking());
        tiers = components.add(new HostTiers(
                data,
                member.stateCache(),
                member.kvStore(),
                chunks,
                arrivals,
                memory,
                firstReads.lists(),
                tierSettings.limits(),
                saves));
        machineEvents = new WorkerEventRouter(
                components.add(new DiskOwners(arrivals)),
                tiers,
                arrivals,
                components.add(new DiskRepairer(
                        store, ringTier, arrivals.maps(), () -> chunks.remote().isPresent())),
                firstReads,
                components.add(
                        new GuestChunks(arrivals, memory, new MappedChunks(DataLayout.sharedMemory(data), store))));
        BootSets bootSets = new BootSets(firstReads.lists(), ringTier, memory, arrivals.maps());
        disks = new VmDisks(new HostDisks(data, store, ringTier, bootSets, arrivals, firstReads.lists()));
    }

    /** Returns the in-memory disk cache, which is disabled on a host without usable shared memory. */
    private static MemoryTier memoryTier(Settings settings, ChunkStore store, Components components) {
        long limitBytes = (long) settings.sharedMemoryMib() << 20;
        try {
            if (!HostSystem.IS_LINUX) {
                throw new IOException(HostSystem.needsLinux("shared memory"));
            }
            Path directory = components
                    .add(SharedMemoryDirectory.create(settings.data(), SHARED_MEMORY))
                    .path();
            return components.add(new MemoryTier(directory, store, limitBytes));
        } catch (IOException e) {
            LOG.info("the in-memory cache of disks that VMs share is disabled: {}", e.toString());
            return components.add(new MemoryTier(settings.data(), store, 0));
        }
    }

    AeronDriver aeron() {
        return aeron;
    }

    ChunkStore store() {
        return store;
    }

    BucketTier buckets() {
        return buckets;
    }

    ChunkNode chunks() {
        return chunks;
    }

    FirstReads firstReads() {
        return firstReads;
    }

    WorkerEventRouter machineEvents() {
        return machineEvents;
    }

    HostTiers tiers() {
        return tiers;
    }

    SaveDirectories saves() {
        return saves;
    }

    VmDisks disks() {
        return disks;
    }
}
