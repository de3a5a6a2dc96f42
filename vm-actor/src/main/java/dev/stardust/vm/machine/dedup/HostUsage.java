package dev.stardust.vm.machine.dedup;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.DiskUsage;
import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.memory.persistent.SaveDirectories;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.stream.IntStream;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/** Measures the disks, volumes and chunks of this host for {@code stardust df}. */
public final class HostUsage {
    /** The actor's name. */
    public static final String NAME = "usage";

    private final ChunkNode chunks;
    private final HostDisks disks;
    private final List<String> errors = new ArrayList<>();
    private long deltaBytes;

    /** Requests a {@link Report}. */
    public record Measure(ActorRef<Report> replyTo) implements ClusterMessage {}

    /**
     * The usage of a host.
     *
     * @param vmBytes the logical size of the VMs' disks and saves
     * @param volumeBytes the logical size of the volumes
     * @param chunkBytes the stored size of the chunks
     * @param deltaBytes the stored size of the writable layers, and of the saves of persistent memory
     * @param error the first failure, which makes the numbers incomplete; or empty
     * @param layerBytes the size of the files of image layers
     */
    public record Report(
            int vms,
            long vmBytes,
            int volumes,
            long volumeBytes,
            long chunkBytes,
            long deltaBytes,
            String error,
            long layerBytes)
            implements ClusterMessage {}

    private HostUsage(ChunkNode chunks, HostDisks disks) {
        this.chunks = chunks;
        this.disks = disks;
    }

    public static Behavior<Measure> create(
            Path data, ChunkNode chunks, HostDisks disks, HostedVms vms, Executor blocking) {
        return Behaviors.receiveMessage(request -> {
            blocking.execute(() -> request.replyTo().tell(new HostUsage(chunks, disks).measure(data, vms)));
            return Behaviors.same();
        });
    }

    private Report measure(Path data, HostedVms hosted) {
        List<HostedVms.Vm> vms = read(hosted::all, List.of());
        long vmBytes = 0;
        for (HostedVms.Vm vm : vms) {
            vmBytes += IntStream.range(0, vm.spec().disks().size())
                    .mapToLong(disk -> logicalBytes(() -> disks.layers(vm.spec(), disk, 0)))
                    .sum();
            long saveBytes = read(() -> SaveDirectories.bytes(data, vm.spec().name()), 0L);
            vmBytes += saveBytes;
            deltaBytes += saveBytes;
        }
        List<String> volumes = read(disks.volumes()::names, List.of());
        long volumeBytes = volumes.stream()
                .mapToLong(volume -> logicalBytes(() -> disks.volumes().layers(volume)))
                .sum();
        long layerBytes = read(disks.layerFiles()::storedBytes, 0L);
        return new Report(
                vms.size(),
                vmBytes,
                volumes.size(),
                volumeBytes,
                chunks.store().stats().storedBytes(),
                deltaBytes,
                errors.isEmpty() ? "" : errors.get(0),
                layerBytes);
    }

    private long logicalBytes(BlockingTasks.Work<DiskLayers> disk) {
        DiskUsage usage = read(() -> DiskUsage.of(disk.get(), chunks.tier()), new DiskUsage(0, 0, 0));
        deltaBytes += usage.deltaBytes();
        return usage.logicalBytes();
    }

    /** Missing files are no error: their VM or volume is being created or removed. */
    private <T> T read(BlockingTasks.Work<T> work, T otherwise) {
        try {
            // A snapshot or a deduplication pass may replace a disk's files while they are read.
            return RetryPolicy.IMMEDIATE.call(e -> true, work::get);
        } catch (IOException | RuntimeException e) {
            if (!(e instanceof NoSuchFileException)) {
                errors.add(Causes.text(e));
            }
            return otherwise;
        }
    }
}
