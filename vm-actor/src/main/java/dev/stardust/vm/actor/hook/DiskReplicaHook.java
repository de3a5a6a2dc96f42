package dev.stardust.vm.actor.hook;

import dev.stardust.vm.actor.HostServices;
import dev.stardust.vm.actor.VmHook;
import dev.stardust.vm.actor.VmRecord;
import dev.stardust.vm.worker.RemoteMachine;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/** The replication of a VM's own disks. */
record DiskReplicaHook(HostServices host) implements VmHook {
    private void resume(VmRecord vm) {
        host.diskReplicas().ifPresent(replicas -> replicas.resume(vm.spec(), vm.epoch()));
    }

    @Override
    public CompletionStage<RemoteMachine> start(Start start, Function<Start, CompletionStage<RemoteMachine>> next) {
        VmRecord vm = start.vm();
        if (start.source().continuesGuest()) {
            resume(vm);
            return next.apply(start);
        }
        return host.diskReplicas()
                .map(replicas -> replicas.prepare(vm.spec(), vm.epoch()).thenCompose(ready -> next.apply(start)))
                .orElseGet(() -> next.apply(start));
    }

    @Override
    public CompletionStage<?> moved(Move move, boolean stays) {
        return stays && move.vm().spec().extras().replicatesDisks()
                ? host.blocking().run(() -> resume(move.vm()))
                : CompletableFuture.completedStage(null);
    }

    @Override
    public VmRecord recover(VmRecord vm, boolean running) {
        if (running) {
            resume(vm);
        }
        return vm;
    }

    @Override
    public void deleted(String vm) {
        host.diskReplicas().ifPresent(replicas -> replicas.release(vm));
    }
}
