package dev.stardust.vm.host.lifecycle;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.VmEvent;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.service.LocalVmHost;
import dev.stardust.vm.machine.PostCopyMemory;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SavedState;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * The operations on a host's VMs that the target of a post-copy migration needs. No method blocks unless it declares an
 * IOException.
 */
public record PostCopyVms(LocalVmHost host, ActorRef<HostActor.Command> actor) {
    /** Keeps snapshots, changes, sleeps and migrations from reading the incomplete memory. A stop cancels it. */
    public static final class Hold {
        private final VmContext vm;
        private final Operation operation;

        private Hold(VmContext vm, Operation operation) {
            this.vm = vm;
            this.operation = operation;
        }

        /** Shows an activity in the VM's status. */
        public void describe(String activity) {
            vm.later(() -> operation.describe(activity));
        }

        public void release() {
            vm.later(() -> vm.queue.finish(operation));
        }
    }

    /** Creates the machine of an incoming VM on a {@link PostCopyMemory}. */
    public CompletionStage<RemoteMachine> create(VmRecord vm, String tag) {
        return host.start(vm, new StartSource.IncomingMigration(SavedState.of(vm.spec()), tag, true));
    }

    /** Returns the file of the saved memory that the VM was started from, or null. */
    public String base(ResolvedSpec vm) throws IOException {
        Optional<SavedState> saved = SavedState.of(vm);
        return saved.isEmpty() ? null : host.services().memories().memory(saved.get());
    }

    public boolean isIncomplete(String vm) {
        return PostCopyMemory.isIncomplete(host.directory(vm));
    }

    public PostCopyMemory open(String vm) throws IOException {
        ResolvedSpec spec =
                host.recordFiles().spec(vm).orElseThrow(() -> new IOException("this host has no record of VM " + vm));
        return PostCopyMemory.open(host.directory(vm), spec);
    }

    /** Reports an incoming VM as running, and holds it in the same step. */
    public CompletionStage<Hold> running(VmRecord record, String activity) {
        CompletableFuture<Hold> held = new CompletableFuture<>();
        Consumer<VmReply> refused =
                reply -> held.completeExceptionally(new ClusterException(ErrorCode.CONFLICT, reply.message()));
        actor.tell(new SubmitOperation(record.name(), refused, vm -> {
            if (vm.state() == VmState.INCOMING) {
                VmEvent arrived = new VmEvent.IncomingDone(record.epoch());
                new MigrationOperations(vm).step(new HostActor.Step(vm.name, arrived, record, reply -> {}));
            }
            vm.queue.submit(Operation.lasting(OperationKind.CHANGE, refused, operation -> {
                operation.describe(activity);
                held.complete(new Hold(vm, operation));
            }));
        }));
        return held;
    }
}
