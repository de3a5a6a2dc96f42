package dev.stardust.vm.host.lifecycle;

import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.Reconfigure;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VolumeRequest;
import dev.stardust.vm.host.lifecycle.SleepOperations.Need;
import dev.stardust.vm.host.service.LocalVmHost;
import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.machine.hotplug.LiveVm;
import dev.stardust.vm.machine.hotplug.Reconfiguration;
import dev.stardust.vm.machine.hotplug.RestartReasons;
import dev.stardust.vm.machine.hotplug.VolumeExtension;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.device.DeviceKinds;
import dev.stardust.vm.state.ResolvedSpec;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;

/**
 * Queues the changes of a VM's size and devices that need no restart. Runs on the thread of its {@link VmActor}.
 */
public record ChangeOperations(VmContext vm) {
    private static final Duration BALLOON_TIMEOUT = Duration.ofSeconds(30);

    /** A guest writes a few blocks for each 128 MiB that a file system gains. */
    private static final Duration GROWTH_TIMEOUT = Duration.ofMinutes(10);

    /** Returns the receiver of a result for which nothing was tried. */
    public static Consumer<VmReply> untried(Reconfigure request) {
        return reply -> request.replyTo().tell(new Reconfigure.Result(reply, null, Map.of(), List.of()));
    }

    public void reconfigure(Reconfigure request) {
        Consumer<Operation> body = operation -> {
            if (!check(request)) {
                vm.queue.finish(operation);
            } else if (vm.state().rests()) {
                changeStopped(operation, request);
            } else {
                changeLive(operation, request);
            }
        };
        vm.queue.submit(
                request.dryRun()
                        ? Operation.lasting(OperationKind.QUERY, untried(request), body)
                                .hide()
                        : new SleepOperations(vm)
                                .withGuest(
                                        Operation.lasting(OperationKind.CHANGE, untried(request), body),
                                        () -> Need.RUNNING));
    }

    /** Returns whether the change can begin, and then has reserved its volumes. Otherwise sends the result. */
    private boolean check(Reconfigure request) {
        boolean stopped = vm.state().rests();
        String busy = stopped || (request.dryRun() && vm.state() == VmState.SLEEPING) ? "" : whyNotRunning();
        Map<String, String> restart = stopped || !busy.isEmpty()
                ? Map.of()
                : RestartReasons.of(vm.services.host().made(vm.spec()), request.spec());
        if (busy.isEmpty() && !request.dryRun() && !stopped) {
            busy = restart.isEmpty()
                    ? vm.services
                            .volumes()
                            .reserve(vm.name, request.spec().extras().volumes())
                    : "VM " + vm.name + " needs a restart to change " + String.join(", ", restart.keySet());
        }
        if (busy.isEmpty() && !request.dryRun()) {
            return true;
        }
        request.replyTo()
                .tell(new Reconfigure.Result(
                        busy.isEmpty() ? VmReply.done(vm.name) : vm.conflict(busy), null, restart, List.of()));
        return false;
    }

    private void changeStopped(Operation operation, Reconfigure request) {
        ResolvedSpec has = vm.spec();
        run(
                operation,
                holdingVolumes(request, () -> recorder(false)
                        .record(Reconfiguration.stopped(
                                vm.localHost().services().hotplug(), has, request.spec()))
                        .toCompletableFuture()
                        .join()),
                reply -> answer(request, reply, has, List.of()));
    }

    private void changeLive(Operation operation, Reconfigure request) {
        LiveVm live = live(Duration.ofSeconds(request.timeoutS()));
        run(
                operation,
                holdingVolumes(request, () -> {
                    // A VM without hotplug gets here only if it has the wanted spec already.
                    if (live.spec().extras().hardware() != null) {
                        live.agent();
                        Reconfiguration.live(live, request.spec());
                    }
                }),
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

    /** Enlarges a volume that the VM writes to. */
    public void extendVolume(VolumeRequest order) {
        Consumer<VmReply> reply = result -> order.replyTo().tell(new VolumeRequest.Done(result, null, null));
        vm.queue.submit(new SleepOperations(vm)
                .withGuest(
                        Operation.lasting(OperationKind.CHANGE, reply, operation -> extend(operation, order, reply)),
                        () -> Need.RUNNING));
    }

    private void extend(Operation operation, VolumeRequest order, Consumer<VmReply> reply) {
        Optional<VolumeMount> mount = vm.spec().extras().volumes().stream()
                .filter(each -> each.name().equals(order.volume()) && !each.readOnly())
                .findFirst();
        if (mount.isEmpty() || vm.state() != VmState.RUNNING) {
            vm.queue.finish(operation);
            vm.services.volumes().perform(order); // The VM has stopped or released the volume meanwhile.
            return;
        }
        if (vm.services.volumes().isInSnapshotOfOther(vm.name, order.volume())) {
            throw new ClusterException(ErrorCode.CONFLICT, VolumeLocks.busyMessage(order.volume()));
        }
        VolumeExtension extension = new VolumeExtension(live(GROWTH_TIMEOUT), mount.get());
        HostDisks disks = vm.localHost().services().disks();
        AtomicReference<String> remark = new AtomicReference<>();
        run(
                operation,
                () -> disks.holding(List.of(mount.get()), () -> remark.set(extension.to((long) order.sizeMib() << 20))),
                result -> reply.accept(
                        result.ok()
                                ? new VmReply(vm.name, null, remark.get())
                                : VmReply.failed(
                                        vm.name,
                                        result.code(),
                                        "cannot resize volume " + order.volume() + ": " + result.message())));
    }

    /** A VM that has a balloon, or cannot get one, need not wait for other operations. */
    public void attachBalloon(Consumer<VmReply> reply) {
        boolean changes = !hasBalloon() && vm.spec().extras().hardware() != null;
        vm.queue.submit(Operation.lasting(changes ? OperationKind.CHANGE : OperationKind.ACCESS, reply, operation -> {
            String busy = whyNotRunning();
            if (changes && busy.isEmpty() && !hasBalloon()) {
                LiveVm live = live(BALLOON_TIMEOUT);
                run(
                        operation,
                        () -> {
                            live.agent();
                            Reconfiguration.attachBalloon(live);
                        },
                        reply);
                return;
            }
            vm.queue.finish(operation);
            if (busy.isEmpty() && !hasBalloon()) {
                busy = vm.spec().linux() == null
                        ? "it has no balloon, and only a guest from a Linux image can get one later. Create it with --balloon"
                        : "it has no balloon, and booted without hotplug. Run 'stardust restart " + vm.name
                                + "', or create it with --balloon";
            }
            reply.accept(busy.isEmpty() ? VmReply.done(vm.name) : vm.conflict(busy));
        }));
    }

    private boolean hasBalloon() {
        return vm.spec().extras().devices().containsKey(DeviceKinds.BALLOON);
    }

    private String whyNotRunning() {
        return vm.state() == VmState.RUNNING
                ? ""
                : "cannot change VM " + vm.name + " while it is " + vm.state().label() + ". Try again shortly";
    }

    private LiveVm live(Duration timeout) {
        LocalVmHost host = vm.localHost();
        return new LiveVm(
                host.services().hotplug(),
                host.placed(vm.transitions.record(), null),
                vm.transitions.machine(),
                vm.services.guests().agents(),
                recorder(true),
                timeout);
    }

    private LiveVm.Recorder recorder(boolean running) {
        return spec -> {
            CompletableFuture<VmReply> saved = new CompletableFuture<>();
            vm.self.tell(new VmCommand.Run(() -> vm.transitions.reconfigured(spec, running, saved::complete)));
            return saved.thenAccept(VmReply::orThrow);
        };
    }

    private BlockingTasks.Step holdingVolumes(Reconfigure request, BlockingTasks.Step change) {
        List<VolumeMount> mounts = new ArrayList<>(vm.spec().extras().volumes());
        mounts.addAll(request.spec().extras().volumes());
        return () -> vm.localHost().services().disks().holding(mounts, change);
    }

    private void run(Operation operation, BlockingTasks.Step change, Consumer<VmReply> reply) {
        vm.finishAfter(operation, vm.runBlocking("hotplug", change), (done, failure) -> {
            vm.services.volumes().unreserve(vm.name);
            reply.accept(
                    failure == null
                            ? VmReply.done(vm.name)
                            : VmReply.failed(vm.name, ErrorCode.REFUSED, operation.explain(failure)));
        });
    }
}
