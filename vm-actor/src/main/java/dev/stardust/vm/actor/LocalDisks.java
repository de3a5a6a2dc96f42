package dev.stardust.vm.actor;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.dedup.Deduplicator;
import dev.stardust.vm.dedup.HostUsage;
import dev.stardust.vm.dedup.HostedVms;
import dev.stardust.vm.worker.RemoteMachine;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import org.apache.pekko.actor.typed.Behavior;

/** Connects deduplication and disk usage to the VMs of a host. Internal: not part of the supported API. */
public record LocalDisks(LocalVmHost host, ChunkNode chunks) implements HostedVms {
    /** Starts background deduplication. */
    public Deduplicator deduplicate(Catalog catalog) {
        return new Deduplicator(catalog, chunks, host.disks(), this);
    }

    /** Returns the actor that reports the host's disk usage. */
    public Behavior<HostUsage.Measure> usage() {
        return HostUsage.create(chunks, host.disks(), this, host.blocking().executor());
    }

    @Override
    public List<Vm> all() throws IOException {
        return host.recordFiles().all().values().stream().map(this::vm).toList();
    }

    @Override
    public Optional<Vm> find(String name) throws IOException {
        return host.recordFiles().find(name).map(this::vm);
    }

    private Vm vm(VmRecord record) {
        Optional<RemoteMachine> running = host.machine(record.name())
                .filter(machine -> record.state() == VmState.RUNNING && !MigrationTag.isOutgoing(machine.tag()));
        return new Vm(record.spec(), record.state().rests(), running.orElse(null));
    }
}
