package dev.stardust.vm.host.hook;

import dev.stardust.cluster.background.BlockingTasks.Step;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.service.HostServices;
import dev.stardust.vm.host.service.VmHook;
import dev.stardust.vm.snapshot.sleep.Hibernation;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/** The image of a sleeping VM, which is valid only until the VM stops or boots. */
record SleepHook(HostServices host) implements VmHook {
    @Override
    public CompletionStage<RemoteMachine> start(Start start, Function<Start, CompletionStage<RemoteMachine>> next) {
        return start.source().continuesGuest()
                ? next.apply(start)
                : host.blocking()
                        .run(() -> host.hibernation().discard(start.vm().name()))
                        .thenCompose(done -> next.apply(start));
    }

    /** A VM with a valid image sleeps, whatever its record says. Any other VM keeps its machine, or has failed. */
    @Override
    public void recoverOperation(VmRecord vm, boolean assigned) throws IOException {
        Hibernation hibernation = host.hibernation();
        if (!hibernation.image(vm.name()).exists() && vm.state() != VmState.SLEEPING) {
            return;
        }
        Optional<RemoteMachine> machine = host.workers().machine(vm.name());
        boolean mayContinue =
                assigned && (vm.state() == VmState.RUNNING || vm.state().isSuspended());
        if (mayContinue && host.isAsleep(vm.name())) {
            machine.ifPresent(saved -> saved.destroy().toCompletableFuture().join());
            if (vm.state() != VmState.SLEEPING) {
                host.records().save(vm.in(VmState.SLEEPING, ""));
            }
            hibernation.settle(vm.spec());
            return;
        }
        if (vm.state() == VmState.SLEEPING) {
            host.records().save(vm.in(VmState.RUNNING, ""));
        }
        if (mayContinue && machine.isPresent()) {
            hibernation.cancel(host.placed(vm, null), machine.get(), vm.state() == VmState.PAUSED);
        } else {
            hibernation.discard(vm.name());
        }
    }

    /** The image goes first, so that a restarted node never wakes a VM that has stopped. */
    @Override
    public void release(VmRecord vm, Step next) throws IOException {
        if (vm.state().rests()) {
            host.hibernation().discard(vm.name());
        }
        next.run();
    }
}
