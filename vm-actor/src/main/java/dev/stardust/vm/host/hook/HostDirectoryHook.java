package dev.stardust.vm.host.hook;

import dev.stardust.cluster.background.BlockingTasks.Step;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.service.HostServices;
import dev.stardust.vm.host.service.VmHook;
import dev.stardust.vm.machine.Preparation;
import dev.stardust.vm.storage.bind.SharedDirectories;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/**
 * The host directories that a guest mounts. Their servers exit with the machine and outlive the node, and a VM that has
 * any can neither sleep nor move.
 */
record HostDirectoryHook(HostServices host) implements VmHook {
    private static final SharedDirectories SERVERS = new SharedDirectories();

    /** A server to which no machine has connected would wait forever. */
    @Override
    public CompletionStage<RemoteMachine> start(Start start, Function<Start, CompletionStage<RemoteMachine>> next) {
        String vm = start.vm().name();
        if (start.vm().spec().extras().folders().isEmpty()) {
            host.directoryLocks().release(vm);
            return next.apply(start);
        }
        return host.blocking()
                .run(() -> host.directoryLocks().acquire(start.vm().spec()))
                .thenCompose(locked -> next.apply(start))
                .exceptionallyCompose(failure -> host.blocking()
                        .run(() -> stopServing(vm))
                        .thenCompose(stopped -> CompletableFuture.failedFuture(failure)));
    }

    private void stopServing(String vm) throws IOException {
        SERVERS.stop(host.directory(vm));
        host.directoryLocks().release(vm);
    }

    @Override
    public VmRecord recover(VmRecord vm, boolean running) {
        if (running) {
            host.directoryLocks().adopt(vm.spec());
        }
        return vm;
    }

    @Override
    public void release(VmRecord vm, Step next) throws IOException {
        if (vm.state().rests()) {
            host.directoryLocks().release(vm.name());
        }
        next.run();
    }

    @Override
    public void prepare(Preparation machine) throws IOException {
        if (machine.hasGuest) {
            SERVERS.serve(machine.directory, machine.spec.extras().folders());
        }
    }

    @Override
    public void delete(String vm, Step next) throws IOException {
        stopServing(vm);
        next.run();
    }
}
