package dev.stardust.vm.machine.dedup;

import dev.stardust.chunk.store.ChunkReader;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.vm.boot.ExtUsage;
import dev.stardust.vm.machine.HostDisks;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.attribute.FileTime;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Executor;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Measures how full the volumes and root disks of this host are. It reads them as the guests have last flushed them, so it
 * needs no guest and wakes none. Thread safe.
 */
public final class FileSystemMeter {
    /** The actor's name. */
    public static final String NAME = "file-systems";

    public static final String VOLUME = "volume";
    public static final String ROOT_DISK = "root-disk";

    private static final Logger LOG = LoggerFactory.getLogger(FileSystemMeter.class);

    /** Requests a {@link Report}. */
    public record Measure(ActorRef<Report> replyTo) implements ClusterMessage {}

    public record Report(List<Use> fileSystems) implements ClusterMessage {}

    /** How full a file system is. {@code name} is that of the volume, or of the root disk's VM. */
    public record Use(String kind, String name, long sizeBytes, long usedBytes, int usedPercent) {}

    /** Changes with every write to a disk. */
    private record Version(DiskLayers layers, FileTime written) {}

    private final ChunkReader chunks;
    private final HostDisks disks;
    private final HostedVms vms;
    private Map<Version, Optional<ExtUsage>> known = Map.of();

    public FileSystemMeter(ChunkReader chunks, HostDisks disks, HostedVms vms) {
        this.chunks = chunks;
        this.disks = disks;
        this.vms = vms;
    }

    public Behavior<Measure> behavior(Executor blocking) {
        return Behaviors.receiveMessage(request -> {
            blocking.execute(() -> request.replyTo().tell(new Report(measure())));
            return Behaviors.same();
        });
    }

    /** Leaves out the disks that have no ext file system or cannot be read now. Blocks. */
    public synchronized List<Use> measure() {
        Map<Version, Optional<ExtUsage>> measured = new HashMap<>();
        List<Use> all = new ArrayList<>();
        try {
            for (String volume : disks.volumes().names()) {
                measure(VOLUME, volume, () -> disks.volumes().layers(volume), measured)
                        .ifPresent(all::add);
            }
            for (HostedVms.Vm vm : vms.all()) {
                if (!vm.spec().disks().isEmpty() && !vm.spec().disks().get(0).readOnly()) {
                    measure(ROOT_DISK, vm.spec().name(), () -> disks.layers(vm.spec(), 0, 0), measured)
                            .ifPresent(all::add);
                }
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        known = measured;
        return all;
    }

    private Optional<Use> measure(
            String kind, String name, BlockingTasks.Work<DiskLayers> files, Map<Version, Optional<ExtUsage>> measured) {
        try {
            DiskLayers layers = files.get();
            Version version = new Version(layers, Files.getLastModifiedTime(layers.delta(layers.top())));
            Optional<ExtUsage> usage = known.containsKey(version) ? known.get(version) : read(layers);
            measured.put(version, usage);
            return usage.map(ext -> new Use(kind, name, ext.sizeBytes(), ext.usedBytes(), ext.usedPercent()));
        } catch (IOException | UncheckedIOException e) {
            LOG.debug("cannot measure the {} {}, which may be changing: {}", kind, name, e.toString());
            return Optional.empty();
        }
    }

    private Optional<ExtUsage> read(DiskLayers layers) throws IOException {
        try (MachineDisk disk = MachineDisk.open(layers, MachineDisk.BaseLayer.of(chunks), MachineDisk.Use.FROZEN)) {
            return ExtUsage.of(disk);
        }
    }
}
