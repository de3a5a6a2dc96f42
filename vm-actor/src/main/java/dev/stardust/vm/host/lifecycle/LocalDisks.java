package dev.stardust.vm.host.lifecycle;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.background.Background;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.service.LocalVmHost;
import dev.stardust.vm.machine.dedup.Deduplicator;
import dev.stardust.vm.machine.dedup.FileSystemMeter;
import dev.stardust.vm.machine.dedup.HostUsage;
import dev.stardust.vm.machine.dedup.HostedVms;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.storage.DiskTask;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.Behavior;

/** Connects deduplication and disk usage to the VMs of a host. */
public record LocalDisks(LocalVmHost host, ChunkNode chunks) implements HostedVms {
    /** The actors of a node that is shutting down do not respond. */
    private static final long ADMISSION_TIMEOUT_S = 2;

    /** Starts background deduplication. */
    public Deduplicator deduplicate(StateCache stateCache) {
        return new Deduplicator(stateCache, chunks, host.services().disks(), this);
    }

    public FileSystemMeter newFileSystemMeter() {
        return new FileSystemMeter(chunks.tier(), host.services().disks(), this);
    }

    /** Returns the actor that reports the host's disk usage. */
    public Behavior<HostUsage.Measure> usage() {
        return HostUsage.create(
                host.services().data(),
                chunks,
                host.services().disks(),
                this,
                host.blocking().executor());
    }

    @Override
    public List<Vm> all() throws IOException {
        return host.recordFiles().all().values().stream().map(this::vm).toList();
    }

    @Override
    public Optional<Vm> find(String name) throws IOException {
        return host.recordFiles().find(name).map(this::vm);
    }

    @Override
    public void admit(String name, DiskTask task) {
        CompletableFuture<Boolean> admitted = new CompletableFuture<>();
        Consumer<VmReply> refusal = reason -> admitted.complete(false);
        host.services()
                .submit(new SubmitOperation(
                        name,
                        refusal,
                        vm -> vm.queue.submit(Operation.lasting(OperationKind.DEDUP, refusal, operation -> {
                                    operation.onCancel(() -> Background.shared().run("dedup-cancel", task::close));
                                    vm.finishAfter(operation, task.closed(), (done, failure) -> {});
                                    admitted.complete(true);
                                })
                                .inBackground()
                                .hide())));
        if (!admitted.completeOnTimeout(false, ADMISSION_TIMEOUT_S, TimeUnit.SECONDS)
                .join()) {
            throw new CancellationException();
        }
    }

    private Vm vm(VmRecord record) {
        Optional<RemoteMachine> running =
                host.machine(record.name()).filter(machine -> record.state() == VmState.RUNNING);
        return new Vm(record.spec(), record.state().rests(), running.orElse(null));
    }
}
