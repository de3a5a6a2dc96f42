package dev.stardust.vm.snapshot.sleep;

import dev.stardust.chunk.store.FreeSpaceReserve;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.machine.MachineRequests;
import dev.stardust.vm.machine.PlacedVm;
import dev.stardust.vm.machine.PostCopyMemory;
import dev.stardust.vm.machine.SavedMemories;
import dev.stardust.vm.machine.StateRefusedException;
import dev.stardust.vm.machine.WorkerMove;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SavedState;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.MoveOps;
import dev.stardust.vm.worker.protocol.SleepOps;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Saves the machine of a VM as a {@link SleepImage}, and continues it in a new machine. The caller excludes snapshots,
 * migrations and live changes. Methods block.
 */
public record Hibernation(
        Path data, SleepPorts ports, SavedMemories memories, MachineRequests requests, WorkerMove moves) {
    private static final Logger LOG = LoggerFactory.getLogger(Hibernation.class);

    public SleepImage image(String vm) {
        return SleepImage.of(data, vm);
    }

    private Path wokenMemory(String vm) {
        return DataLayout.vms(data).resolve(vm).resolve(CreateMachine.WOKEN_MEMORY);
    }

    /** Deletes the file that the VM's last machine mapped as its RAM. */
    private void deleteOwnMemory(String vm) throws IOException {
        Files.deleteIfExists(wokenMemory(vm));
        PostCopyMemory.delete(DataLayout.vms(data).resolve(vm));
    }

    private static Path exchange(RemoteMachine machine) {
        return machine.workerDirectory().resolve("sleep-" + machine.name());
    }

    private static SleepImage.Entry owner(PlacedVm vm) {
        return new SleepImage.Entry(vm.spec().id(), vm.epoch());
    }

    private static void ask(RemoteMachine machine, String operation, Object arguments) {
        machine.requestWhilePaused(operation, arguments).toCompletableFuture().join();
    }

    public static void pause(RemoteMachine machine) {
        ask(machine, SleepOps.SUSPEND, Map.of());
    }

    /** Holds new connections while the guest still runs. {@link #save} or {@link #cancel} must follow. */
    public void begin(ResolvedSpec vm, RemoteMachine machine) throws IOException {
        long missing = FreeSpaceReserve.missing(data, (long) vm.memoryMib() << 20);
        if (missing > 0) {
            throw new IOException(
                    "its host needs " + ((missing >> 20) + 1) + " MiB more free disk space. Run 'stardust prune'");
        }
        CompletableFuture<Void> loaded = memories.awaitComplete(
                        vm, DataLayout.vms(data).resolve(vm.name()))
                .toCompletableFuture();
        if (!loaded.isDone()) {
            throw new IOException("its memory is still being loaded. Try again shortly");
        }
        loaded.join();
        image(vm.name()).begin();
        ports.hold(vm, machine);
    }

    /** Pauses the guest and writes its image. */
    public void save(PlacedVm vm, RemoteMachine machine) throws IOException {
        FileTree.delete(exchange(machine));
        pause(machine);
        ports.takeFromPasst(vm.spec());
        ask(machine, SleepOps.SAVE, new MoveOps.Location(exchange(machine).toString(), null));
        image(vm.name()).commit(exchange(machine), owner(vm));
    }

    /** Completes a sleep once the machine is gone. A port that cannot be opened is tried again by the next wake. */
    public void settle(ResolvedSpec vm) {
        try {
            deleteOwnMemory(vm.name());
            ports.hold(vm, null);
        } catch (IOException | RuntimeException e) {
            LOG.warn("connections may not wake VM {}: {}", vm.name(), Causes.text(e));
        }
    }

    /** Keeps the VM on this machine, after a sleep has failed or the node has stopped during a sleep or a wake. */
    public void cancel(PlacedVm vm, RemoteMachine machine, boolean paused) throws IOException {
        image(vm.name()).invalidate();
        try {
            if (!paused) {
                ask(machine, MoveOps.RESUME, Map.of());
            }
            FileTree.delete(exchange(machine));
            ports.giveBack(vm.spec(), machine);
            image(vm.name()).delete();
            if (ports.lacksPasst(vm.spec())) {
                // Only a new machine can connect to a new passt, and only a running guest can move.
                ask(machine, MoveOps.RESUME, Map.of());
                CreateMachine same = requests.describe(vm);
                moves.move(vm, same, same);
                if (paused) {
                    pause(machine);
                }
            }
        } finally {
            ports.release(vm.name());
        }
    }

    /**
     * Returns a running machine that {@code create} has made. After a failure there is none, and the image is usually
     * still valid.
     *
     * @throws StateRefusedException if the image itself may be the cause
     */
    public RemoteMachine wake(PlacedVm vm, Function<StartSource, CompletionStage<RemoteMachine>> create)
            throws IOException {
        SleepImage image = image(vm.name());
        Optional<String> unavailable = ports.hypervisors().whyUnavailable(vm.spec());
        if (unavailable.isPresent()) {
            throw new IOException(unavailable.get());
        }
        try {
            image.requireOf(owner(vm));
        } catch (IOException e) {
            throw new StateRefusedException(e);
        }
        settle(vm.spec());
        Optional<SavedState> origin = SavedState.of(vm.spec());
        String base = origin.isEmpty() ? null : memories.memory(origin.get()); // A later migration compares with it.
        String memory = Files.exists(image.memory())
                ? Files.createLink(wokenMemory(vm.name()), image.memory()).toString()
                : null;
        RemoteMachine machine =
                create.apply(new StartSource.Wake(memory)).toCompletableFuture().join();
        Path exchange = exchange(machine);
        try {
            FileTree.delete(exchange);
            image.linkInto(exchange);
            try {
                ask(machine, SleepOps.LOAD, new MoveOps.Location(exchange.toString(), base));
            } catch (CompletionException e) {
                throw new StateRefusedException(e);
            } finally {
                FileTree.delete(exchange);
            }
            image.invalidate();
            machine.resume().toCompletableFuture().join();
            return machine;
        } catch (IOException | RuntimeException e) {
            machine.destroy().exceptionally(lost -> null).toCompletableFuture().join();
            throw e;
        }
    }

    /** Completes a wake once the guest is ready for its connections. */
    public void awake(String vm) throws IOException {
        ports.release(vm);
        image(vm).delete();
    }

    /** Deletes the saved memory of a VM that has stopped or is about to boot, and closes its relayed ports. */
    public void discard(String vm) throws IOException {
        image(vm).delete();
        deleteOwnMemory(vm);
        ports.close(vm);
    }
}
