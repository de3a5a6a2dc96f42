package dev.stardust.vm.host.lifecycle;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.machine.EndCause;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.MigrationReport;
import dev.stardust.vm.host.ReasonCode;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmEvent;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmSaver;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.host.VolumeRequest;
import dev.stardust.vm.host.service.VmHost;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.apache.pekko.actor.typed.ActorRef;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class VmActorTest {
    private static final StopCause REQUESTED = new StopCause(StopCause.Kind.REQUEST, "requested through the API");
    private static final int LIMIT_S = 20;
    private static final ResolvedSpec SPEC = ResolvedSpec.builder()
            .name("vm")
            .memoryMib(64)
            .cpus(Cpus.ONE)
            .boot(Boot.TEST_GUEST)
            .disks(List.of())
            .networks(List.of())
            .extras(MachineOptions.NONE)
            .hypervisor(Hypervisor.AUTO)
            .build();

    private final ActorTestKit kit = ActorTestKit.create();
    private final SlowSaver saver = new SlowSaver();

    @AfterEach
    void end() {
        kit.shutdownTestKit();
    }

    /** A host whose operations complete only when the test completes them. */
    private static final class SlowHost implements VmHost {
        final BlockingQueue<CompletableFuture<Void>> saves = new LinkedBlockingQueue<>();
        final CompletableFuture<RemoteMachine> boot = new CompletableFuture<>();
        final BlockingQueue<CompletableFuture<Void>> deletes = new LinkedBlockingQueue<>();
        final BlockingQueue<Boolean> unmade = new LinkedBlockingQueue<>();
        String panic;
        volatile VmRecord saved;

        @Override
        public CompletionStage<Void> save(VmRecord record) {
            saved = record;
            return asked(saves);
        }

        @Override
        public CompletionStage<RemoteMachine> boot(VmRecord record) {
            return boot;
        }

        @Override
        public CompletionStage<Void> delete(String vm) {
            return asked(deletes);
        }

        @Override
        public CompletionStage<Void> deleteVolume(String volume) {
            throw new AssertionError("no volume is to be deleted");
        }

        @Override
        public CompletionStage<Void> unmake(String vm, boolean networks, boolean disks) {
            unmade.add(disks);
            return CompletableFuture.completedFuture(null);
        }

        private static CompletionStage<Void> asked(BlockingQueue<CompletableFuture<Void>> queue) {
            CompletableFuture<Void> step = new CompletableFuture<>();
            queue.add(step);
            return step;
        }

        @Override
        public CompletionStage<Void> markStarted(String vm) {
            throw new UnsupportedOperationException();
        }

        @Override
        public CompletionStage<Optional<VmRecord>> find(String vm) {
            return CompletableFuture.completedStage(Optional.ofNullable(saved));
        }

        @Override
        public CompletionStage<RemoteMachine> incoming(VmRecord record, String tag) {
            throw new UnsupportedOperationException();
        }

        @Override
        public CompletionStage<Optional<String>> panic(String vm) {
            return CompletableFuture.completedFuture(Optional.ofNullable(panic));
        }

        @Override
        public CompletionStage<Long> networkMemory(String vm) {
            return CompletableFuture.completedFuture(0L);
        }

        @Override
        public String hypervisor(ResolvedSpec spec) {
            return "kvm";
        }

        @Override
        public ResolvedSpec made(ResolvedSpec spec) {
            return spec;
        }

        @Override
        public ResolvedSpec networked(ResolvedSpec spec) {
            return spec;
        }
    }

    @Test
    void removalIsNotAnsweredByPendingSaveOfFailure() throws InterruptedException {
        SlowHost host = new SlowHost();
        BlockingQueue<VmReply> started = new LinkedBlockingQueue<>();
        BlockingQueue<VmReply> removed = new LinkedBlockingQueue<>();
        ActorRef<HostActor.Command> parent =
                kit.createTestProbe(HostActor.Command.class).ref();
        VmRecord record = VmRecord.of("vm", SPEC, 1, VmState.STARTING, "");
        ActorRef<VmCommand> vm = kit.spawn(VmActor.start(services(host), parent, record, started::add));
        take(host.saves).complete(null);
        host.boot.completeExceptionally(new IllegalStateException("no memory"));
        CompletableFuture<Void> ofTheEnd = take(host.saves);

        vm.tell(new VmCommand.Apply(new VmEvent.RemoveRequested(), removed::add));
        assertNothing(host.deletes);
        ofTheEnd.complete(null);
        CompletableFuture<Void> deletion = take(host.deletes);

        VmReply first = take(started);
        assertFalse(first.ok());
        assertEquals("no memory", first.message());
        vm.tell(lifecycle(it -> it.remove(REQUESTED, removed::add)));
        assertNothing(removed);
        deletion.complete(null);
        assertEquals(VmReply.done("vm"), take(removed));
        assertEquals(VmReply.done("vm"), take(removed), "a second removal shares the result");
    }

    @Test
    void startsStoppedVmWithNewSpecAfterDisksAreDiscarded() throws InterruptedException {
        SlowHost host = new SlowHost();
        BlockingQueue<VmReply> answers = new LinkedBlockingQueue<>();
        TestProbe<HostActor.Command> parent = kit.createTestProbe(HostActor.Command.class);
        VmRecord record = VmRecord.of("vm", SPEC, 1, VmState.STOPPED, "");
        ActorRef<VmCommand> vm = kit.spawn(VmActor.resume(services(host), parent.ref(), record, VmState.STOPPED, null));
        ResolvedSpec other = SPEC.on(Hypervisor.QEMU);
        vm.tell(lifecycle(it -> it.runAs(new SpecRequest(other, true, false), answers::add)));
        take(host.saves).complete(null);
        assertTrue(take(host.unmade), "its disks are to be fresh");
        host.boot.complete(null);
        assertEquals(VmReply.done("vm"), take(answers));
        take(host.saves).complete(null);

        vm.tell(lifecycle(it -> it.runAs(new SpecRequest(other, false, false), answers::add)));
        assertEquals(VmReply.done("vm"), take(answers));
        assertNothing(host.saves);
    }

    @Test
    void startOfStoppedVmWithBusyPortIsAConflict() throws InterruptedException {
        SlowHost host = new SlowHost();
        BlockingQueue<VmReply> answers = new LinkedBlockingQueue<>();
        TestProbe<HostActor.Command> parent = kit.createTestProbe(HostActor.Command.class);
        VmRecord record = VmRecord.of("vm", SPEC, 1, VmState.STOPPED, "");
        ActorRef<VmCommand> vm = kit.spawn(VmActor.resume(services(host), parent.ref(), record, VmState.STOPPED, null));
        vm.tell(new VmCommand.Apply(new VmEvent.StartRequested(), answers::add));
        take(host.saves).complete(null);
        host.boot.completeExceptionally(new ClusterException(ErrorCode.CONFLICT, "cannot publish port 80"));
        take(host.saves).complete(null);

        VmReply reply = take(answers);
        assertEquals(
                ErrorCode.CONFLICT,
                assertThrows(ClusterException.class, reply::orThrow).code());
        assertTrue(reply.startWasTried());
        assertEquals(ErrorCode.INTERNAL, reply.code(), "an older leader must conclude that the start was tried");
        assertFalse(VmReply.failed("vm", ErrorCode.CONFLICT, "it is stopping").startWasTried());
    }

    @Test
    void reportsStartAndExitOfGuestThatExitsImmediately() throws InterruptedException {
        SlowHost host = new SlowHost();
        BlockingQueue<VmReply> started = new LinkedBlockingQueue<>();
        TestProbe<HostActor.Command> parent = kit.createTestProbe(HostActor.Command.class);
        VmRecord record = VmRecord.of("vm", SPEC, 1, VmState.STARTING, "");
        ActorRef<VmCommand> vm = kit.spawn(VmActor.start(services(host), parent.ref(), record, started::add));
        take(host.saves).complete(null);
        vm.tell(new VmCommand.MachineReport(MachineStatus.Phase.ENDED, "guest asked for a reset", EndCause.RESET));
        assertNothing(started);
        host.boot.complete(null);

        assertEquals(VmReply.done("vm"), take(started));
        List<String> states = Stream.generate(() -> parent.expectMessageClass(HostActor.VmChanged.class))
                .limit(3)
                .map(changed -> changed.view().state())
                .toList();
        assertEquals(List.of(VmState.STARTING.label(), VmState.RUNNING.label(), VmState.ENDED.label()), states);
    }

    @Test
    void shutsDownGuestAndKeepsExitCodeWhenCommandExits() throws InterruptedException {
        SlowHost host = new SlowHost();
        TestProbe<HostActor.Command> parent = kit.createTestProbe(HostActor.Command.class);
        VmRecord record = VmRecord.of("vm", SPEC, 1, VmState.STARTING, "");
        ActorRef<VmCommand> vm = kit.spawn(VmActor.start(services(host), parent.ref(), record, reply -> {}));
        take(host.saves).complete(null);
        host.boot.complete(null);
        parent.expectMessageClass(HostActor.VmChanged.class);
        parent.expectMessageClass(HostActor.VmChanged.class);

        vm.tell(new VmCommand.Apply(new VmEvent.CommandEnded("the command exited with code 7", 7), reply -> {}));
        VmView stopping = parent.expectMessageClass(HostActor.VmChanged.class).view();
        assertEquals(VmState.STOPPING.label(), stopping.state());
        assertEquals(7, stopping.exitCode());
        assertEquals(new ShutDownGuest("vm", 0, SPEC, null, null, vm), parent.receiveMessage());

        vm.tell(new VmCommand.MachineReport(MachineStatus.Phase.ENDED, "the guest powered off", EndCause.OTHER));
        VmView stopped = parent.expectMessageClass(HostActor.VmChanged.class).view();
        assertEquals(VmState.STOPPED.label(), stopped.state());
        assertEquals("the command exited with code 7", stopped.reason());
        assertEquals(7, stopped.exitCode());

        vm.tell(new VmCommand.Apply(new VmEvent.StartRequested(), reply -> {}));
        assertNull(parent.expectMessageClass(HostActor.VmChanged.class).view().exitCode(), "of the run before");
    }

    @Test
    void reportsWaitReasonAlsoDuringMigration() throws InterruptedException {
        TestProbe<HostActor.Command> parent = kit.createTestProbe(HostActor.Command.class);
        VmRecord record = VmRecord.of("vm", SPEC, 1, VmState.RUNNING, "");
        ActorRef<VmCommand> vm =
                kit.spawn(VmActor.resume(services(new SlowHost()), parent.ref(), record, VmState.RUNNING, null));
        VmView before = parent.expectMessageClass(HostActor.VmChanged.class).view();

        vm.tell(new VmCommand.MachineReport(MachineStatus.Phase.RUNNING, "waiting for disk space", EndCause.OTHER));
        VmView waiting = parent.expectMessageClass(HostActor.VmChanged.class).view();
        assertEquals("waiting for disk space", waiting.reason());
        assertEquals(VmState.RUNNING.label(), waiting.state());
        assertEquals(before.sinceMs(), waiting.sinceMs());

        vm.tell(new VmCommand.Apply(new VmEvent.OutgoingBegun("a"), reply -> {}));
        assertEquals(
                "waiting for disk space",
                parent.expectMessageClass(HostActor.VmChanged.class).view().reason());
        vm.tell(new VmCommand.MachineReport(MachineStatus.Phase.RUNNING, "", EndCause.OTHER));
        assertEquals(
                "", parent.expectMessageClass(HostActor.VmChanged.class).view().reason());
    }

    @Test
    void failedShutdownRequestIsWithdrawnUnlessAnotherSucceeded() {
        TestProbe<HostActor.Command> parent = kit.createTestProbe(HostActor.Command.class);
        ActorRef<VmCommand> vm = resumed(parent, VmRecord.of("vm", SPEC, 1, VmState.RUNNING, ""));
        vm.tell(new VmCommand.Submit(it -> it.transitions.shutdownRequested(0, StopCause.requestedBy("ann"))));
        assertFalse(nextView(parent).toRun());
        vm.tell(new VmCommand.Submit(it -> it.transitions.shutdownRefused()));
        assertTrue(nextView(parent).toRun());

        vm.tell(new VmCommand.Submit(it -> it.transitions.shutdownRequested(0, StopCause.requestedBy("bob"))));
        vm.tell(new VmCommand.Submit(it -> it.transitions.shutdownRequested(0, StopCause.requestedBy("eve"))));
        vm.tell(new VmCommand.Submit(it -> it.transitions.shutdownRefused()));
        vm.tell(new VmCommand.Apply(new VmEvent.GuestEnded("guest powered off", ReasonCode.OTHER), reply -> {}));
        parent.receiveSeveralMessages(2);
        assertEquals("requested by bob; guest powered off", nextView(parent).reason());
    }

    @Test
    void gracefulStopAsksTheGuestOnceAndKeepsTheExitCode() {
        TestProbe<HostActor.Command> parent = kit.createTestProbe(HostActor.Command.class);
        ActorRef<VmCommand> vm = resumed(parent, VmRecord.of("vm", SPEC, 1, VmState.RUNNING, ""));
        vm.tell(lifecycle(it -> it.stopGracefully(300, StopCause.requestedBy("ann"), reply -> {})));
        assertEquals(VmState.STOPPING.label(), nextView(parent).state());
        assertEquals(new ShutDownGuest("vm", 0, SPEC, null, 300, vm), parent.receiveMessage());

        vm.tell(lifecycle(it -> it.stopGracefully(300, StopCause.requestedBy("ann"), reply -> {})));
        vm.tell(new VmCommand.Apply(new VmEvent.CommandEnded("the command exited with code 143", 143), reply -> {}));
        vm.tell(new VmCommand.MachineReport(MachineStatus.Phase.ENDED, "the guest powered off", EndCause.OTHER));
        VmView stopped = awaitStopped(parent);
        assertEquals("requested by ann; the command exited with code 143", stopped.reason());
        assertEquals(143, stopped.exitCode());
    }

    @Test
    void stopByTheClusterRecordsNoExitCode() {
        TestProbe<HostActor.Command> parent = kit.createTestProbe(HostActor.Command.class);
        ActorRef<VmCommand> vm = resumed(parent, VmRecord.of("vm", SPEC, 1, VmState.RUNNING, ""));
        vm.tell(lifecycle(it -> it.stopGracefully(null, StopCause.HOST_SHUTDOWN, reply -> {})));
        nextView(parent);
        parent.expectMessageClass(ShutDownGuest.class);

        vm.tell(new VmCommand.Apply(new VmEvent.CommandEnded("the command exited with code 0", 0), reply -> {}));
        vm.tell(new VmCommand.MachineReport(MachineStatus.Phase.ENDED, "the guest powered off", EndCause.OTHER));
        assertNull(awaitStopped(parent).exitCode());
    }

    @Test
    void guestThatIgnoresAGracefulStopIsPoweredOff() {
        TestProbe<HostActor.Command> parent = kit.createTestProbe(HostActor.Command.class);
        ActorRef<VmCommand> vm = resumed(parent, VmRecord.of("vm", SPEC, 1, VmState.RUNNING, ""));
        vm.tell(lifecycle(it -> it.stopGracefully(3600, REQUESTED, reply -> {})));
        nextView(parent);
        parent.expectMessageClass(ShutDownGuest.class);

        vm.tell(lifecycle(it -> it.stopGracefully(0, REQUESTED, reply -> {})));
        assertNull(awaitStopped(parent).exitCode(), "the shorter grace period applies");
    }

    /** Fails if the actor sends anything but views before the VM has stopped. */
    private static VmView awaitStopped(TestProbe<HostActor.Command> parent) {
        return Stream.generate(() -> nextView(parent))
                .filter(view -> view.in(VmState.STOPPED))
                .findFirst()
                .orElseThrow();
    }

    @Test
    void stopKeepsEarlierFailureReason() {
        TestProbe<HostActor.Command> parent = kit.createTestProbe(HostActor.Command.class);
        ActorRef<VmCommand> vm = resumed(parent, VmRecord.of("vm", SPEC, 1, VmState.FAILED, "its worker died"));
        vm.tell(lifecycle(it -> it.kill(StopCause.requestedBy("ann"), reply -> {})));
        assertEquals("its worker died", nextView(parent).reason());
    }

    private ActorRef<VmCommand> resumed(TestProbe<HostActor.Command> parent, VmRecord record) {
        ActorRef<VmCommand> vm =
                kit.spawn(VmActor.resume(services(new SlowHost()), parent.ref(), record, record.state(), null));
        nextView(parent);
        return vm;
    }

    private static VmView nextView(TestProbe<HostActor.Command> parent) {
        return parent.expectMessageClass(HostActor.VmChanged.class, Duration.ofSeconds(LIMIT_S))
                .view();
    }

    @Test
    void savesStatesInOrder() throws InterruptedException {
        SlowHost host = new SlowHost();
        ActorRef<HostActor.Command> parent =
                kit.createTestProbe(HostActor.Command.class).ref();
        VmRecord record = VmRecord.of("vm", SPEC, 1, VmState.STARTING, "");
        ActorRef<VmCommand> vm = kit.spawn(VmActor.start(services(host), parent, record, reply -> {}));
        take(host.saves).complete(null);
        host.boot.completeExceptionally(new IllegalStateException("no memory"));
        CompletableFuture<Void> ofTheEnd = take(host.saves);

        vm.tell(new VmCommand.Apply(new VmEvent.StartRequested(), reply -> {}));
        assertNothing(host.saves);
        ofTheEnd.completeExceptionally(new IllegalStateException("disk full"));
        take(host.saves);
    }

    /** A snapshotter whose one snapshot of a stopped VM advances only when the test lets it. */
    private static final class SlowSaver implements VmSaver {
        final CompletableFuture<Void> captured = new CompletableFuture<>();
        final CompletableFuture<Saved> saved = new CompletableFuture<>();
        final CompletableFuture<Void> finished = new CompletableFuture<>();
        volatile boolean begun;

        @Override
        public CompletionStage<Saved> saveDisks(VmRecord vm, SnapshotOptions how) {
            begun = true;
            return saved;
        }

        @Override
        public boolean isBusy(String vm) {
            return begun && !finished.isDone();
        }

        @Override
        public CompletionStage<Void> goesOn(String vm) {
            return captured;
        }

        @Override
        public CompletionStage<Void> finished(String vm) {
            return finished;
        }

        @Override
        public CompletionStage<Saved> save(VmRecord vm, RemoteMachine machine, Moment moment, SnapshotOptions how) {
            throw new UnsupportedOperationException();
        }

        @Override
        public CompletionStage<String> atVolume(VolumeRequest order, boolean read) {
            throw new UnsupportedOperationException();
        }
    }

    @Test
    void killDuringStartStopsTheVmOnceItExists() throws InterruptedException {
        SlowHost host = new SlowHost();
        TestProbe<HostActor.Command> parent = kit.createTestProbe(HostActor.Command.class);
        BlockingQueue<VmReply> killed = new LinkedBlockingQueue<>();
        VmRecord record = VmRecord.of("vm", SPEC, 1, VmState.STARTING, "");
        ActorRef<VmCommand> vm = kit.spawn(VmActor.start(services(host), parent.ref(), record, reply -> {}));
        take(host.saves).complete(null);
        assertEquals("starting", nextView(parent).operation());

        vm.tell(lifecycle(it -> it.kill(StopCause.requestedBy("ann"), killed::add)));
        take(host.saves).complete(null);
        assertEquals(VmState.STARTING, host.saved.state());
        assertNotNull(host.saved.stoppedIn(), "a restarted node completes the stop");
        awaitView(parent, view -> "stopping".equals(view.operation()));
        host.boot.complete(null);
        take(host.saves).complete(null);
        take(host.saves).complete(null);

        assertEquals(VmReply.done("vm"), take(killed));
        assertNull(awaitView(parent, view -> view.in(VmState.STOPPED)).operation());
    }

    @Test
    void startWaitsOnlyUntilASnapshotHasFrozenTheDisks() throws InterruptedException {
        SlowHost host = new SlowHost();
        TestProbe<HostActor.Command> parent = kit.createTestProbe(HostActor.Command.class);
        TestProbe<VmSaver.Saved> client = kit.createTestProbe(VmSaver.Saved.class);
        ActorRef<VmCommand> vm = stopped(host, parent);

        vm.tell(snapshot(client));
        vm.tell(lifecycle(it -> it.start(reply -> {})));
        awaitView(parent, view -> "taking a snapshot".equals(view.operation()));
        assertNothing(host.saves);
        saver.captured.complete(null);

        assertEquals(
                "storing a snapshot",
                awaitView(parent, view -> view.in(VmState.STARTING)).operation());

        VmSaver.Saved result = new VmSaver.Saved(null, SPEC, 1, 0, "");
        saver.saved.complete(result);
        client.expectMessage(result);
    }

    @Test
    void removalFailsASnapshotThatHasNotFrozenTheDisks() throws InterruptedException {
        SlowHost host = new SlowHost();
        TestProbe<HostActor.Command> parent = kit.createTestProbe(HostActor.Command.class);
        TestProbe<VmSaver.Saved> client = kit.createTestProbe(VmSaver.Saved.class);
        ActorRef<VmCommand> vm = stopped(host, parent);
        vm.tell(snapshot(client));
        vm.tell(lifecycle(it -> it.remove(REQUESTED, reply -> {})));
        take(host.deletes).complete(null);

        saver.captured.complete(null);
        saver.saved.complete(new VmSaver.Saved(null, SPEC, 1, 0, ""));
        assertEquals(
                "cannot take a snapshot of VM vm: the VM was removed before its disks were captured",
                client.receiveMessage().error());
    }

    @Test
    void snapshotOutlastsItsVmAndANewVmOfThatNameWaits() throws InterruptedException {
        SlowHost host = new SlowHost();
        TestProbe<HostActor.Command> parent = kit.createTestProbe(HostActor.Command.class);
        TestProbe<VmSaver.Saved> client = kit.createTestProbe(VmSaver.Saved.class);
        ActorRef<VmCommand> first = stopped(host, parent);
        first.tell(snapshot(client));
        saver.captured.complete(null);
        awaitView(parent, view -> "storing a snapshot".equals(view.operation()));
        first.tell(lifecycle(it -> it.remove(REQUESTED, reply -> {})));
        take(host.deletes).complete(null);
        parent = kit.createTestProbe(HostActor.Command.class);
        parent.expectTerminated(first, Duration.ofSeconds(LIMIT_S));

        VmSaver.Saved result = new VmSaver.Saved(null, SPEC, 1, 0, "");
        saver.saved.complete(result);
        client.expectMessage(result);

        stopped(host, parent).tell(lifecycle(it -> it.runAs(new SpecRequest(SPEC, true, false), reply -> {})));
        assertNothing(host.unmade);
        saver.finished.complete(null);
        assertTrue(take(host.unmade));
    }

    @Test
    void volumeOfASnapshotStaysLockedAfterItsVmIsRemoved() throws InterruptedException {
        SlowHost host = new SlowHost();
        VmContext.Services services = services(host);
        VolumeLocks locks = services.volumes();
        List<VolumeMount> data = List.of(new VolumeMount("data", "/data", false, 64));
        TestProbe<HostActor.Command> parent = kit.createTestProbe(HostActor.Command.class);
        VmRecord record = VmRecord.of("vm", SPEC.withVolumes(data), 1, VmState.STOPPED, "");
        ActorRef<VmCommand> vm = kit.spawn(VmActor.resume(services, parent.ref(), record, VmState.STOPPED, null));
        vm.tell(snapshot(kit.createTestProbe(VmSaver.Saved.class)));
        saver.captured.complete(null);
        awaitView(parent, view -> "storing a snapshot".equals(view.operation()));
        vm.tell(lifecycle(it -> it.remove(REQUESTED, reply -> {})));
        take(host.deletes).complete(null);
        kit.createTestProbe().expectTerminated(vm, Duration.ofSeconds(LIMIT_S));
        locks.forget("vm");

        assertEquals("", locks.conflict("other", data), "another VM may use the volume");
        assertEquals(
                "volume data is part of a snapshot of VM vm that is still being stored. Try again when that has finished",
                assertThrows(ClusterException.class, () -> locks.lockForSnapshot("other", data))
                        .getMessage());
        TestProbe<VolumeRequest.Done> client = kit.createTestProbe(VolumeRequest.Done.class);
        locks.perform(new VolumeRequest(VolumeRequest.Verb.REPLACE, "data", 64, null, client.ref()));
        assertEquals(ErrorCode.CONFLICT, client.receiveMessage().reply().code());

        saver.finished.complete(null);
        locks.lockForSnapshot("other", data).run();
    }

    @Test
    void killCancelsAMigrationButAnUnforcedRemovalDoesNot() throws InterruptedException {
        TestProbe<HostActor.Command> parent = kit.createTestProbe(HostActor.Command.class);
        BlockingQueue<VmReply> replies = new LinkedBlockingQueue<>();
        BlockingQueue<Boolean> cancels = new LinkedBlockingQueue<>();
        ActorRef<VmCommand> vm = resumed(parent, VmRecord.of("vm", SPEC, 1, VmState.OUTGOING, ""));
        MigrationReport report = new MigrationReport("vm", "migrating to node-2, 40%", () -> cancels.add(true));
        vm.tell(new VmCommand.Submit(it -> new MigrationOperations(it).report(report)));
        assertEquals(report.activity(), nextView(parent).operation());

        vm.tell(lifecycle(it -> it.remove(REQUESTED, replies::add)));
        assertEquals(ErrorCode.CONFLICT, take(replies).code());
        assertTrue(cancels.isEmpty());

        vm.tell(lifecycle(it -> it.kill(REQUESTED, replies::add)));
        take(cancels);
        assertEquals(VmState.OUTGOING.label(), nextView(parent).state(), "the migration decides when it has ended");
        HostActor.Step aborted = new HostActor.Step("vm", new VmEvent.OutgoingAborted("cancelled"), null, reply -> {});
        vm.tell(new VmCommand.Submit(it -> new MigrationOperations(it).step(aborted)));
        awaitView(parent, view -> view.in(VmState.STOPPED));
    }

    private ActorRef<VmCommand> stopped(VmHost host, TestProbe<HostActor.Command> parent) {
        VmRecord record = VmRecord.of("vm", SPEC, 1, VmState.STOPPED, "");
        return kit.spawn(VmActor.resume(services(host), parent.ref(), record, VmState.STOPPED, null));
    }

    private static VmCommand snapshot(TestProbe<VmSaver.Saved> client) {
        return new VmCommand.Submit(
                it -> new SnapshotOperations(it).take(new HostActor.SaveBase("vm", "s", "", null, client.ref()), null));
    }

    private static VmView awaitView(TestProbe<HostActor.Command> parent, Predicate<VmView> wanted) {
        return Stream.generate(() -> nextView(parent))
                .filter(wanted)
                .findFirst()
                .orElseThrow();
    }

    private VmContext.Services services(VmHost host) {
        return new VmContext.Services(host, null, saver, new VolumeLocks(host, saver));
    }

    private static VmCommand lifecycle(Consumer<LifecycleOperations> request) {
        return new VmCommand.Submit(vm -> request.accept(new LifecycleOperations(vm)));
    }

    private static void assertNothing(BlockingQueue<?> queue) throws InterruptedException {
        assertNull(queue.poll(300, TimeUnit.MILLISECONDS));
    }

    private static <T> T take(BlockingQueue<T> queue) throws InterruptedException {
        return Optional.ofNullable(queue.poll(LIMIT_S, TimeUnit.SECONDS)).orElseThrow();
    }
}
