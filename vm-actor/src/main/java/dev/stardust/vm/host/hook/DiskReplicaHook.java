package dev.stardust.vm.host.hook;

import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.service.HostServices;
import dev.stardust.vm.host.service.VmHook;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/** The replication of a VM's own disks. */
record DiskReplicaHook(HostServices host) implements VmHook {

    @Override
    public CompletionStage<RemoteMachine> start(Start start, Function<Start, CompletionStage<RemoteMachine>> next) {
        VmRecord vm = start.vm();
        return host.diskReplicas()
                .filter(replicas -> !(start.source() instanceof StartSource.IncomingMigration))
                .map(replicas -> replicas.prepare(vm.spec(), vm.epoch()).thenCompose(ready -> next.apply(start)))
                .orElseGet(() -> next.apply(start));
    }
}
