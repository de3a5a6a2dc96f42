package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.Daemons;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.device.DeviceKinds;
import dev.stardust.vm.guest.GuestAgents;
import dev.stardust.vm.hotplug.LiveVm;
import dev.stardust.vm.hotplug.Reconfiguration;
import dev.stardust.vm.hotplug.RestartReasons;
import dev.stardust.vm.spec.Extras;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.start.BlockingTasks;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Runs the hotplug changes of a host's VMs, one at a time for each VM, and keeps other operations away from a VM that
 * is changing. Confined to the thread of {@link HostActor}, apart from the changes themselves.
 */
final class ReconfigureHandler {
    private static final Duration BALLOON_TIMEOUT = Duration.ofSeconds(30);
    private static final Duration SNAPSHOT_TIMEOUT = Duration.ofMinutes(2);
    private static final long SNAPSHOT_POLL_NS = TimeUnit.MILLISECONDS.toNanos(20);

    /** A change has ended. The reply waits for this message, so that the client's next request finds the VM free. */
    record Finished(String vm, Runnable reply) implements HostActor.Command {}

    private final LocalVmHost host;
    private final GuestAgents agents;
    private final BaseSaver snapshots;
    private final VolumeLocks volumes;
    private final ActorRef<HostActor.Command> self;

    /** The VMs that are changing, with the requests that wait for each. */
    private final Map<String, List<HostActor.Command>> changing = new HashMap<>();

    ReconfigureHandler(
            VmHost host,
            GuestAgents agents,
            BaseSaver snapshots,
            VolumeLocks volumes,
            ActorRef<HostActor.Command> self) {
        this.host = host instanceof LocalVmHost local ? local : null;
        this.agents = agents;
        this.snapshots = snapshots;
        this.volumes = volumes;
        this.self = self;
    }

    /**
     * Returns whether the request concerns a VM that is changing, and was postponed or refused. A stop passes, and
     * makes the change fail.
     */
    boolean intercepts(HostActor.Command request) {
        if (request instanceof HostActor.SaveBase m) {
            return defers(m.vm(), m);
        }
        if (request instanceof HostActor.RunAs m) {
            return defers(m.vm(), m);
        }
        if (request instanceof HostActor.AutoRestart m) {
            return changing.containsKey(m.vm());
        }
        if (request instanceof PressureRequest.Balloon m) {
            return refuses(m.vm(), m.reply());
        }
        if (request instanceof HostActor.SetBalloon m) {
            return refuses(m.vm(), m.replyTo()::tell);
        }
        if (request instanceof HostActor.Act m) {
            return m.verb() == HostActor.Verb.START && defers(m.vm(), m);
        }
        if (request instanceof HostActor.StartVm m) {
            return defers(m.vm(), m);
        }
        return request instanceof HostActor.Step m
                && m.event() instanceof VmEvent.OutgoingBegun
                && refuses(m.vm(), m.reply());
    }

    boolean isChanging(String vm) {
        return changing.containsKey(vm);
    }

    /** If the VM is changing, delivers the request again afterwards and returns true. */
    boolean defers(String vm, HostActor.Command request) {
        return changing.containsKey(vm) && changing.get(vm).add(request);
    }

    /** If the VM is changing, sends a conflict and returns true. */
    private boolean refuses(String vm, Consumer<VmReply> reply) {
        if (changing.containsKey(vm)) {
            reply.accept(conflict(vm, "VM " + vm + " is being updated. Try again when that has finished"));
        }
        return changing.containsKey(vm);
    }

    void handle(Finished finished) {
        volumes.unreserve(finished.vm());
        changing.remove(finished.vm()).forEach(self::tell);
        finished.reply().run();
    }

    /** {@code vm} is null if the host does not have the VM. */
    void handle(Reconfigure request, HostActor.HostedVm vm) {
        if (!request.dryRun() && defers(request.vm(), request)) {
            return;
        }
        boolean stopped = vm != null && vm.view().in(VmState.STOPPED, VmState.ENDED, VmState.FAILED);
        String busy = stopped || (request.dryRun() && vm != null && vm.view().in(VmState.SLEEPING))
                ? ""
                : whyNotRunning(request.vm(), vm);
        Map<String, String> restart = stopped || !busy.isEmpty()
                ? Map.of()
                : RestartReasons.of(host.made(vm.record().spec()), request.spec());
        if (busy.isEmpty() && !request.dryRun()) {
            busy = restart.isEmpty()
                    ? (stopped
                            ? ""
                            : volumes.conflict(
                                    request.vm(), request.spec().extras().volumes()))
                    : "VM " + request.vm() + " needs a restart to change " + String.join(", ", restart.keySet());
        }
        if (!busy.isEmpty() || request.dryRun()) {
            request.replyTo()
                    .tell(new Reconfigure.Result(
                            busy.isEmpty() ? VmReply.done(request.vm()) : conflict(request.vm(), busy),
                            null,
                            restart,
                            List.of()));
        } else if (stopped) {
            changeStopped(request, vm);
        } else {
            changeLive(request, vm);
        }
    }

    private void changeStopped(Reconfigure request, HostActor.HostedVm vm) {
        ResolvedSpec has = vm.record().spec();
        runHeld(
                request,
                has,
                () -> {
                    awaitSnapshots(snapshots, request.vm());
                    recorder(false)
                            .record(Reconfiguration.stopped(host.hotplug(), has, request.spec()))
                            .toCompletableFuture()
                            .join();
                },
                reply -> answer(request, reply, has, List.of()));
    }

    private void changeLive(Reconfigure request, HostActor.HostedVm vm) {
        LiveVm live = live(vm, Duration.ofSeconds(request.timeoutS()));
        volumes.reserve(request.vm(), request.spec().extras().volumes());
        runHeld(
                request,
                live.spec(),
                () -> {
                    // A VM without hotplug gets here only if it has the wanted spec already.
                    if (live.spec().extras().hardware() != null) {
                        awaitIdle(live);
                        Reconfiguration.live(live, request.spec());
                    }
                },
                reply -> answer(request, reply, live.spec(), live.steps()));
    }

    private static void answer(Reconfigure request, VmReply reply, ResolvedSpec reached, List<String> steps) {
        request.replyTo()
                .tell(new Reconfigure.Result(
                        reply,
                        reply.ok() ? request.spec() : Reconfiguration.partly(request.spec(), reached),
                        Map.of(),
                        steps));
    }

    void handle(HostActor.AttachBalloon request, HostActor.HostedVm vm) {
        String name = request.vm();
        if (defers(name, request)) {
            return;
        }
        String busy = whyNotRunning(name, vm);
        Extras extras = busy.isEmpty() ? vm.record().spec().extras() : null;
        if (extras == null) {
            request.reply().accept(conflict(name, busy));
        } else if (extras.devices().containsKey(DeviceKinds.BALLOON)) {
            request.reply().accept(VmReply.done(name));
        } else if (extras.hardware() == null) {
            request.reply()
                    .accept(conflict(
                            name,
                            "it has no balloon, and booted without hotplug. Run 'stardust restart " + name
                                    + "', or create it with --balloon"));
        } else {
            LiveVm live = live(vm, BALLOON_TIMEOUT);
            run(
                    name,
                    () -> {
                        awaitIdle(live);
                        Reconfiguration.attachBalloon(live);
                    },
                    request.reply());
        }
    }

    private String whyNotRunning(String name, HostActor.HostedVm vm) {
        if (vm == null || host == null) {
            return "VM " + name + " has not started on its host yet. Try again shortly";
        }
        return vm.view().in(VmState.RUNNING)
                ? ""
                : "cannot change VM " + name + " while it is " + vm.view().state() + ". Try again shortly";
    }

    private LiveVm live(HostActor.HostedVm vm, Duration timeout) {
        return new LiveVm(
                host.hotplug(),
                host.placed(vm.record(), null),
                host.machine(vm.record().name()).orElse(null),
                agents,
                recorder(true),
                timeout);
    }

    /** The first response of an agent may start the snapshot for a cached boot. */
    private void awaitIdle(LiveVm vm) throws IOException {
        vm.agent();
        awaitSnapshots(snapshots, vm.spec().name());
    }

    static void awaitSnapshots(BaseSaver snapshots, String vm) throws IOException {
        long startNs = System.nanoTime();
        while (snapshots.isBusy(vm)) {
            if (System.nanoTime() - startNs > SNAPSHOT_TIMEOUT.toNanos()) {
                throw new IOException("a snapshot of VM " + vm + " is still being saved. Try again later");
            }
            LockSupport.parkNanos(SNAPSHOT_POLL_NS);
        }
    }

    private LiveVm.Recorder recorder(boolean running) {
        return spec -> {
            CompletableFuture<VmReply> saved = new CompletableFuture<>();
            self.tell(new VmCommand.Reconfigured(spec, running, saved::complete));
            return saved.thenAccept(VmReply::orThrow);
        };
    }

    private void runHeld(Reconfigure request, ResolvedSpec has, BlockingTasks.Step change, Consumer<VmReply> reply) {
        List<VolumeMount> mounts = new ArrayList<>(has.extras().volumes());
        mounts.addAll(request.spec().extras().volumes());
        run(request.vm(), () -> host.disks().holding(request.vm(), mounts, change), reply);
    }

    /** A change waits for its guest, so it gets a thread of its own. */
    private void run(String vm, BlockingTasks.Step change, Consumer<VmReply> reply) {
        changing.put(vm, new ArrayList<>());
        new BlockingTasks(task -> Daemons.named("hotplug-" + vm).newThread(task).start())
                .run(change)
                .handle((done, failure) -> failure == null
                        ? VmReply.done(vm)
                        : VmReply.failed(vm, ErrorCode.REFUSED, Causes.text(failure)))
                .thenAccept(result -> self.tell(new Finished(vm, () -> reply.accept(result))));
    }

    private static VmReply conflict(String vm, String message) {
        return VmReply.failed(vm, ErrorCode.CONFLICT, message);
    }
}
