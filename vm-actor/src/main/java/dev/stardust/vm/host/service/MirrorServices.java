package dev.stardust.vm.host.service;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.storage.LayerSealer;
import dev.stardust.vm.storage.mirror.MirrorHost;
import java.io.IOException;
import java.util.Optional;
import java.util.function.Supplier;

/** Gives a host's mirrors access to its VMs, volumes and events. */
record MirrorServices(HostServices host, ChunkNode chunks, Supplier<EventLog> events) implements MirrorHost {
    @Override
    public Use useOf(String vm, String name) throws IOException {
        Optional<VmRecord> writer = host.records
                .find(vm)
                .filter(record -> DiskReplicas.parse(name).isPresent()
                        || record.spec().extras().volumes().stream()
                                .anyMatch(mount -> mount.name().equals(name) && !mount.readOnly()));
        return writer.map(VmRecord::state)
                .map(state -> state.rests() || state == VmState.SLEEPING ? Use.IDLE : Use.ACTIVE)
                .orElse(Use.NONE);
    }

    @Override
    public void setAsideLeftover(String volume) throws IOException {
        host.disks.volumes().setAsideLeftover(volume);
    }

    @Override
    public void identify(String volume) throws IOException {
        host.disks.volumes().identify(volume);
    }

    @Override
    public void restoreReplica(String volume) {
        host.replicas.orElseThrow().restoreIfStale(volume);
    }

    @Override
    public String seal(DiskLayers copy) throws IOException {
        ChunkTier ring = chunks.tier();
        String manifest = new LayerSealer(chunks).seal(copy, ring).hex();
        ring.sync();
        return manifest;
    }

    @Override
    public void failVm(String vm, String reason) {
        host.workers.fail(vm, reason);
    }

    @Override
    public void report(String name, String text) {
        DiskReplicas.parse(name)
                .ifPresentOrElse(
                        disk -> events.get().addForVm(disk.vm(), disk.vmId(), "disk " + disk.number() + ": " + text),
                        () -> events.get().add("volume", name, text));
    }
}
