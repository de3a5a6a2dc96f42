package dev.stardust.vm.host.hook;

import dev.stardust.cluster.background.BlockingTasks.Step;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.service.GuestHandler;
import dev.stardust.vm.host.service.HostServices;
import dev.stardust.vm.host.service.VmHook;
import dev.stardust.vm.memory.persistent.SaveDirectories;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/** The persistent memory of a VM, which is saved whenever its machine goes away. */
record PersistentMemoryHook(HostServices host) implements VmHook {

    private static boolean isUsedBy(VmRecord vm) {
        return vm.spec().extras().persistentMemory() != null;
    }

    @Override
    public CompletionStage<RemoteMachine> start(Start start, Function<Start, CompletionStage<RemoteMachine>> next) {
        if (!isUsedBy(start.vm())) {
            return next.apply(start);
        }
        return host.persistent()
                .orElseThrow()
                .prepare(start.vm().spec(), start.source())
                .thenCompose(fill -> next.apply(new Start(start.vm(), start.source(), fill)));
    }

    @Override
    public String warning(String vm) {
        return host.persistent().map(memories -> memories.warning(vm)).orElse("");
    }

    @Override
    public void sleep(Suspension suspension, Step next) throws IOException {
        VmRecord vm = suspension.vm();
        if (isUsedBy(vm)) {
            suspension.attempt(host.persistent().orElseThrow().save(vm.spec()));
        }
        next.run();
        host.persistent().ifPresent(memories -> memories.suspend(vm.name()));
    }

    @Override
    public void wakeFailed(String vm, GuestHandler guests, String why) {
        host.persistent().ifPresent(memories -> memories.suspend(vm));
    }

    @Override
    public void storedFiles(String vm, Map<String, Path> files) throws IOException {
        files.put(MEMORY_SAVE, SaveDirectories.file(host.data(), vm));
    }

    /** Destroys a machine whose start was interrupted, because its persistent memory may be incomplete. */
    @Override
    public VmRecord recover(VmRecord vm, boolean running) {
        if (running && isUsedBy(vm) && !host.moves().isInterrupted(vm.name())) {
            host.workers().machine(vm.name()).ifPresent(machine -> {
                if (vm.state() == VmState.STARTING
                        && machine.status().toCompletableFuture().join().phase() == MachineStatus.Phase.CREATED) {
                    machine.destroy().toCompletableFuture().join();
                } else {
                    host.persistent().orElseThrow().adopt(vm.spec(), machine);
                }
            });
        }
        return vm;
    }

    @Override
    public CompletionStage<Optional<String>> stop(String vm) {
        return host.persistent()
                .map(memories -> memories.finish(vm))
                .orElseGet(() -> CompletableFuture.completedStage(Optional.empty()));
    }

    @Override
    public void reset(ResolvedSpec vm) {
        host.persistent().ifPresent(memories -> memories.replace(vm));
    }

    @Override
    public void delete(String vm, Step next) throws IOException {
        if (host.persistent().isPresent()) {
            host.persistent().get().forget(vm);
            host.persistent().get().directories().delete(vm);
        }
        next.run();
    }
}
