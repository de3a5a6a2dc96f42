package dev.stardust.ops.node.member;

import dev.stardust.chunk.ring.ChunkShards;
import dev.stardust.cluster.event.EventReader;
import dev.stardust.cluster.event.EventWatch;
import dev.stardust.migration.actor.Migrations;
import dev.stardust.migration.offline.OfflineMoves;
import dev.stardust.ops.host.WorkerEventRouter;
import dev.stardust.ops.host.store.StoreChecks;
import dev.stardust.ops.host.tier.TierQueries;
import dev.stardust.scheduler.actor.Scheduler;
import dev.stardust.scheduler.collect.HostCollection;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.move.SurplusCopies;
import dev.stardust.vm.host.service.ProgressMeter;
import dev.stardust.vm.machine.dedup.FileSystemMeter;
import dev.stardust.vm.machine.dedup.HostUsage;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The root actor of a node. It is recreated with every new actor system, spawns the other actors, and reattaches to the
 * VMs that are still running in worker processes.
 */
final class NodeGuardian {
    /** The root actor receives no messages. */
    enum Command {}

    private static final Logger LOG = LoggerFactory.getLogger(NodeGuardian.class);
    private static final long INVENTORY_LIMIT_S = 10;

    private final NodeRuntime member;
    private final VmRuntime vms;
    private final WorkerEventRouter machineEvents;

    /** Each actor system gets a new one. */
    private volatile CountDownLatch inventoryRead;

    NodeGuardian(NodeRuntime member, VmRuntime vms, WorkerEventRouter machineEvents) {
        this.member = member;
        this.vms = vms;
        this.machineEvents = machineEvents;
    }

    /**
     * Waits until the host has read its inventory, so that a VM can be started as soon as the node reports that it is a
     * member. The inventory would mark a VM that is placed earlier as failed. The wait is limited, because a node that
     * has lost its majority must still serve its API.
     */
    void awaitInventory() throws InterruptedException {
        if (!inventoryRead.await(INVENTORY_LIMIT_S, TimeUnit.SECONDS)) {
            LOG.warn("this host has not yet reconciled its VMs with the cluster state, and starts no VM until it has");
        }
    }

    Behavior<Command> create() {
        CountDownLatch read = new CountDownLatch(1);
        inventoryRead = read;
        return Behaviors.setup(context -> {
            context.spawn(member.chunks().behavior(), ChunkShards.NAME);
            ActorRef<HostActor.Command> host = context.spawn(vms.hostBehavior(), HostActor.NAME);
            ActorRef<Migrations.Command> migrations = context.spawn(vms.migrationsBehavior(host), Migrations.NAME);
            context.spawn(vms.offlineMovesBehavior(host), OfflineMoves.NAME);
            context.spawn(vms.surplusCopiesBehavior(host), SurplusCopies.NAME);
            context.spawn(
                    Scheduler.create(
                            member.stateCache(),
                            member.hosts(),
                            member.maintenance().events()),
                    Scheduler.NAME);
            context.spawn(EventReader.create(member.maintenance().events()), EventReader.NAME);
            context.spawn(EventWatch.create(member.maintenance().events()), EventWatch.NAME);
            context.spawn(member.maintenance().collection().behavior(), HostCollection.NAME);
            context.spawn(vms.localDisks().usage(), HostUsage.NAME);
            context.spawn(new ProgressMeter(vms.localDisks().host().services()).behavior(), ProgressMeter.NAME);
            context.spawn(vms.fileSystems().behavior(member.blocking()), FileSystemMeter.NAME);
            context.spawn(TierQueries.create(member.tiers(), member.io()), TierQueries.NAME);
            context.spawn(member.checks().behavior(), StoreChecks.NAME);
            member.memoryRuntime().spawn(context, host);
            machineEvents.to(host, migrations);
            vms.inventory().whenComplete((steps, failure) -> {
                if (failure == null) {
                    host.tell(new HostActor.Adopt(steps));
                    read.countDown();
                }
            });
            return Behaviors.empty();
        });
    }
}
