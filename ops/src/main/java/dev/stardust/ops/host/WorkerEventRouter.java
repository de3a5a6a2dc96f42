package dev.stardust.ops.host;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.volume.lazy.DiskRepairer;
import dev.stardust.chunk.volume.lazy.LazyDisks;
import dev.stardust.migration.actor.Migrations;
import dev.stardust.migration.worker.MigrationOps;
import dev.stardust.ops.host.tier.GuestChunks;
import dev.stardust.ops.host.tier.HostTiers;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.service.FirstReads;
import dev.stardust.vm.worker.client.DiskOwners;
import dev.stardust.vm.worker.client.Workers;
import dev.stardust.vm.worker.client.WorkersListener;
import dev.stardust.vm.worker.protocol.DeviceFault;
import dev.stardust.vm.worker.protocol.DiskOps;
import dev.stardust.vm.worker.protocol.MachineInfo;
import dev.stardust.vm.worker.protocol.MissedExtents;
import dev.stardust.vm.worker.save.MemoryOps;
import java.util.Map;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Forwards events from worker processes to the node's current actors, because workers outlive actor systems. Events are
 * dropped while no actors exist. That is safe: new actors query the state of all VMs.
 */
public final class WorkerEventRouter implements WorkersListener {
    private volatile ActorRef<HostActor.Command> host;
    private volatile ActorRef<Migrations.Command> migrations;
    private final DiskOwners owners;
    private final Map<String, DiskHandler> diskHandlers;
    private volatile Runnable mirrorOpened = () -> {};
    private volatile Consumer<String> memorySaved = vm -> {};

    /** All arguments but the first are notified of disk reads that find data missing or corrupt. */
    public WorkerEventRouter(
            DiskOwners owners,
            HostTiers tiers,
            LazyDisks arrivals,
            DiskRepairer repairer,
            FirstReads firstReads,
            GuestChunks guestChunks) {
        this.owners = owners;
        diskHandlers = Map.of(
                MissedExtents.SHARED,
                        (root, extents, body) -> {
                            tiers.onReads(root, extents, body);
                            firstReads.read(root, extents);
                        },
                MissedExtents.AWAITED,
                        (root, extents, body) -> {
                            arrivals.want(root, extents);
                            firstReads.read(root, extents);
                        },
                MissedExtents.DAMAGED, (root, extents, body) -> repairer.repairExtents(root, extents),
                MissedExtents.PREFETCH, (root, extents, body) -> guestChunks.prefetch(root, extents),
                MissedExtents.MAP, (root, extents, body) -> guestChunks.map(root, extents));
    }

    @FunctionalInterface
    private interface DiskHandler {
        void handle(ChunkId root, int[] extents, JsonNode body);
    }

    public void checkDisksOf(Workers workers) {
        owners.watch(workers);
    }

    public void onMemorySaved(Consumer<String> listener) {
        memorySaved = listener;
    }

    public void onMirrorOpened(Runnable listener) {
        mirrorOpened = listener;
    }

    public void to(ActorRef<HostActor.Command> newHost, ActorRef<Migrations.Command> newMigrations) {
        host = newHost;
        migrations = newMigrations;
    }

    @Override
    public void machineChanged(MachineInfo machine) {
        ActorRef<HostActor.Command> to = host;
        if (to != null) {
            to.tell(new HostActor.MachineChanged(machine));
        }
    }

    @Override
    public void machineLost(MachineInfo machine) {
        ActorRef<HostActor.Command> to = host;
        if (to != null) {
            to.tell(new HostActor.MachineChanged(machine));
            migrations.tell(new Migrations.MachineLost(machine.vm(), machine.reason()));
        }
    }

    @Override
    public void deviceFaulted(DeviceFault fault) {
        ActorRef<HostActor.Command> to = host;
        if (to != null) {
            to.tell(new HostActor.DeviceFaulted(fault));
        }
    }

    @Override
    public void workerEvent(String workerId, String name, JsonNode body) {
        ActorRef<Migrations.Command> to = migrations;
        DiskHandler diskHandler = diskHandlers.get(name);
        if (diskHandler != null) {
            MissedExtents.pass(
                    body,
                    (root, extents) -> owners.ifOwner(workerId, root, () -> diskHandler.handle(root, extents, body)));
        } else if (name.equals(DiskOps.MIRROR_OPENED)) {
            mirrorOpened.run();
        } else if (name.equals(MemoryOps.SAVED_EVENT)) {
            memorySaved.accept(body.path("vm").asText());
        } else if (to != null && name.equals(MigrationOps.PAUSED_EVENT)) {
            to.tell(new Migrations.GuestPaused(body.path("vm").asText()));
        }
    }
}
