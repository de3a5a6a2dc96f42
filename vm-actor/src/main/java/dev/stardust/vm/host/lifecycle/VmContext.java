package dev.stardust.vm.host.lifecycle;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmSaver;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.service.GuestHandler;
import dev.stardust.vm.host.service.LocalVmHost;
import dev.stardust.vm.host.service.VmHost;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.BiConsumer;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.javadsl.ActorContext;

/**
 * What the operations on one VM work with: its state, its queue and the services of its host. It also publishes the
 * VM's status. Confined to the thread of its {@link VmActor}, apart from {@link #later}.
 */
public final class VmContext implements VmTransitions.Owner {
    /** The services that the VMs of a host share. */
    public record Services(VmHost host, GuestHandler guests, VmSaver snapshots, VolumeLocks volumes) {}

    private static final Duration WAIT_CHECK_INTERVAL = Duration.ofSeconds(1);

    final String name;
    final Services services;
    final VmTransitions transitions;
    final OperationQueue queue;
    final ActorRef<VmCommand> self;
    final ActorRef<HostActor.Command> parent;

    private final ActorContext<VmCommand> context;
    private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
    private volatile boolean stopped;
    private boolean waitCheckDue;
    private String publishedActivity;
    private boolean publishedSuspension;

    /** @param machine null if the VM has none */
    VmContext(
            ActorContext<VmCommand> context,
            Services services,
            ActorRef<HostActor.Command> parent,
            VmRecord record,
            VmState state,
            RemoteMachine machine) {
        this.context = context;
        this.services = services;
        this.parent = parent;
        name = record.name();
        self = context.getSelf();
        queue = new OperationQueue(name, System::nanoTime);
        transitions = new VmTransitions(context, services.host(), parent, this, record, state, machine);
    }

    VmState state() {
        return transitions.state();
    }

    ResolvedSpec spec() {
        return transitions.record().spec();
    }

    VmReply conflict(String message) {
        return VmReply.failed(name, ErrorCode.CONFLICT, message);
    }

    /** Returns the host for the operations that only a real one supports. */
    LocalVmHost localHost() {
        if (services.host() instanceof LocalVmHost local) {
            return local;
        }
        throw new UnsupportedOperationException("this host cannot suspend or change its VMs");
    }

    /** Runs steps that block, for example while they wait for the guest, outside the actor. */
    CompletionStage<Void> runBlocking(String what, BlockingTasks.Step steps) {
        return new BlockingTasks(Background.shared().executor(what + "-" + name)).run(steps);
    }

    /** Ends an operation when its work completes. The reply follows, so that the client's next request finds the VM free. */
    <T> void finishAfter(Operation operation, CompletionStage<T> work, BiConsumer<T, Throwable> reply) {
        work.whenComplete((result, failure) -> later(() -> {
            queue.finish(operation);
            publishActivity();
            reply.accept(result, failure);
        }));
    }

    /** Runs a task on the actor, or on this thread once the actor has stopped: a snapshot can outlast its VM. Thread-safe. */
    void later(Runnable task) {
        tasks.add(task);
        if (stopped) {
            runTasks();
        } else {
            self.tell(new VmCommand.Run(this::runTasks));
        }
    }

    /** Runs a task on the actor after a delay, unless the actor has stopped by then. */
    void after(Duration delay, Runnable task) {
        context.scheduleOnce(delay, self, new VmCommand.Run(task));
    }

    private synchronized void runTasks() {
        for (Runnable task = tasks.poll(); task != null; task = tasks.poll()) {
            task.run();
        }
    }

    void actorStopped() {
        stopped = true;
        runTasks();
    }

    /** Lets the queue react to whatever the last message has changed. */
    void dispatch() {
        queue.dispatch();
        publishActivity();
        if (queue.hasWaiting() && !waitCheckDue) {
            waitCheckDue = true;
            after(WAIT_CHECK_INTERVAL, () -> waitCheckDue = false);
        }
    }

    void publishActivity() {
        if (!stopped
                && (!Objects.equals(activity(), publishedActivity)
                        || publishedSuspension != queue.has(OperationKind::suspendsOrResumes))) {
            publish(true);
        }
    }

    private String activity() {
        boolean shutsDown = state() == VmState.RUNNING && transitions.record().stoppedIn() != null;
        return queue.shown().map(Operation::activity).orElse(shutsDown ? "shutting down" : null);
    }

    @Override
    public void changed() {
        queue.follow(state());
        services.volumes().update(name, state(), spec().extras().volumes());
        publish(false);
    }

    private void publish(boolean onlyOperation) {
        publishedActivity = activity();
        publishedSuspension = queue.has(OperationKind::suspendsOrResumes);
        parent.tell(new HostActor.VmChanged(
                transitions.view(publishedActivity), transitions.record(), publishedSuspension, onlyOperation));
    }

    @Override
    public boolean isStartCancelled() {
        return queue.ofState().filter(Operation::isCancelled).isPresent();
    }

    @Override
    public void reboot() {
        new LifecycleOperations(this).reboot();
    }

    /** Storing a snapshot can take hours, so the removal does not wait for it. It has its own links to the files. */
    @Override
    public CompletionStage<Void> endOperations() {
        queue.refuseAll(
                kind -> kind != OperationKind.REMOVE,
                VmReply.failed(name, ErrorCode.NOT_FOUND, "VM " + name + " is no longer on this host"));
        return queue.cancelAll(
                kind -> kind != OperationKind.SNAPSHOT && kind != OperationKind.STORE && kind != OperationKind.REMOVE,
                OperationKind.REMOVE);
    }

    /** Returns the machine of a running VM. */
    Optional<RemoteMachine> runningMachine() {
        return Optional.ofNullable(transitions.machine()).filter(machine -> state() == VmState.RUNNING);
    }
}
