package dev.stardust.vm.actor.hook;

import dev.stardust.cluster.background.BlockingTasks.Step;
import dev.stardust.vm.actor.HostServices;
import dev.stardust.vm.actor.VmHook;
import dev.stardust.vm.folder.HostFolders;
import dev.stardust.vm.start.Preparation;
import dev.stardust.vm.worker.RemoteMachine;
import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/**
 * The host directories that a guest mounts. Their servers exit with the machine and outlive the node, and a VM that has
 * any can neither sleep nor move.
 */
record HostDirectoryHook(HostServices host) implements VmHook {
    private static final HostFolders SERVERS = new HostFolders();

    /** A server to which no machine has connected would wait forever. */
    @Override
    public CompletionStage<RemoteMachine> start(Start start, Function<Start, CompletionStage<RemoteMachine>> next) {
        if (start.vm().spec().extras().folders().isEmpty()) {
            return next.apply(start);
        }
        return next.apply(start).exceptionallyCompose(failure -> host.blocking()
                .run(() -> SERVERS.stop(host.directory(start.vm().name())))
                .thenCompose(stopped -> CompletableFuture.failedFuture(failure)));
    }

    @Override
    public void prepare(Preparation machine) throws IOException {
        if (machine.hasGuest) {
            SERVERS.serve(machine.directory, machine.spec.extras().folders());
        }
    }

    @Override
    public void delete(String vm, Step next) throws IOException {
        SERVERS.stop(host.directory(vm));
        next.run();
    }
}
