package dev.stardust.vm.actor;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.machine.EndCause;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Extras;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.worker.RemoteMachine;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.apache.pekko.actor.typed.ActorRef;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class VmActorTest {
    private static final int LIMIT_S = 20;
    private static final ResolvedSpec SPEC = new ResolvedSpec(
            "vm", 64, Cpus.ONE, Boot.TEST_GUEST, List.of(), List.of(), Extras.NONE, null, null, null, false, null);

    private final ActorTestKit kit = ActorTestKit.create();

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

        @Override
        public CompletionStage<Void> save(VmRecord record) {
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
            throw new UnsupportedOperationException();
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
        ActorRef<VmCommand> vm = kit.spawn(VmActor.start(host, parent, record, started::add));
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
        deletion.complete(null);
        assertEquals(VmReply.done("vm"), take(removed));
    }

    @Test
    void startsStoppedVmWithNewSpecAfterDisksAreDiscarded() throws InterruptedException {
        SlowHost host = new SlowHost();
        BlockingQueue<VmReply> answers = new LinkedBlockingQueue<>();
        TestProbe<HostActor.Command> parent = kit.createTestProbe(HostActor.Command.class);
        VmRecord record = VmRecord.of("vm", SPEC, 1, VmState.STOPPED, "");
        ActorRef<VmCommand> vm = kit.spawn(VmActor.resume(host, parent.ref(), record, VmState.STOPPED, null));
        ResolvedSpec other = SPEC.on(Hypervisor.QEMU);
        vm.tell(new VmCommand.RunAs(other, true, false, answers::add));
        take(host.saves).complete(null);
        assertTrue(take(host.unmade), "its disks are to be fresh");
        host.boot.complete(null);
        assertEquals(VmReply.done("vm"), take(answers));
        take(host.saves).complete(null);

        vm.tell(new VmCommand.RunAs(other, false, false, answers::add));
        assertEquals(VmReply.done("vm"), take(answers));
        assertNothing(host.saves);
    }

    @Test
    void startOfStoppedVmWithBusyPortIsAConflict() throws InterruptedException {
        SlowHost host = new SlowHost();
        BlockingQueue<VmReply> answers = new LinkedBlockingQueue<>();
        TestProbe<HostActor.Command> parent = kit.createTestProbe(HostActor.Command.class);
        VmRecord record = VmRecord.of("vm", SPEC, 1, VmState.STOPPED, "");
        ActorRef<VmCommand> vm = kit.spawn(VmActor.resume(host, parent.ref(), record, VmState.STOPPED, null));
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
        ActorRef<VmCommand> vm = kit.spawn(VmActor.start(host, parent.ref(), record, started::add));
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
        ActorRef<VmCommand> vm = kit.spawn(VmActor.start(host, parent.ref(), record, reply -> {}));
        take(host.saves).complete(null);
        host.boot.complete(null);
        parent.expectMessageClass(HostActor.VmChanged.class);
        parent.expectMessageClass(HostActor.VmChanged.class);

        vm.tell(new VmCommand.Apply(new VmEvent.CommandEnded("the command exited with code 7", 7), reply -> {}));
        VmView stopping = parent.expectMessageClass(HostActor.VmChanged.class).view();
        assertEquals(VmState.STOPPING.label(), stopping.state());
        assertEquals(7, stopping.exitCode());
        assertEquals(new GuestTracker.ShutDownGuest("vm", 0, vm), parent.receiveMessage());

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
        ActorRef<VmCommand> vm = kit.spawn(VmActor.resume(new SlowHost(), parent.ref(), record, VmState.RUNNING, null));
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
        vm.tell(new VmCommand.ShutdownRequested(0, StopCause.requestedBy("ann")));
        assertFalse(nextView(parent).toRun());
        vm.tell(new VmCommand.ShutDownRefused());
        assertTrue(nextView(parent).toRun());

        vm.tell(new VmCommand.ShutdownRequested(0, StopCause.requestedBy("bob")));
        vm.tell(new VmCommand.ShutdownRequested(0, StopCause.requestedBy("eve")));
        vm.tell(new VmCommand.ShutDownRefused());
        vm.tell(new VmCommand.Apply(new VmEvent.GuestEnded("guest powered off"), reply -> {}));
        parent.receiveSeveralMessages(2);
        assertEquals("requested by bob; guest powered off", nextView(parent).reason());
    }

    @Test
    void stopKeepsEarlierFailureReason() {
        TestProbe<HostActor.Command> parent = kit.createTestProbe(HostActor.Command.class);
        ActorRef<VmCommand> vm = resumed(parent, VmRecord.of("vm", SPEC, 1, VmState.FAILED, "its worker died"));
        vm.tell(new VmCommand.Apply(new VmEvent.StopRequested(), StopCause.requestedBy("ann"), reply -> {}));
        assertEquals("its worker died", nextView(parent).reason());
    }

    private ActorRef<VmCommand> resumed(TestProbe<HostActor.Command> parent, VmRecord record) {
        ActorRef<VmCommand> vm = kit.spawn(VmActor.resume(new SlowHost(), parent.ref(), record, record.state(), null));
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
        ActorRef<VmCommand> vm = kit.spawn(VmActor.start(host, parent, record, reply -> {}));
        take(host.saves).complete(null);
        host.boot.completeExceptionally(new IllegalStateException("no memory"));
        CompletableFuture<Void> ofTheEnd = take(host.saves);

        vm.tell(new VmCommand.Apply(new VmEvent.StartRequested(), reply -> {}));
        assertNothing(host.saves);
        ofTheEnd.completeExceptionally(new IllegalStateException("disk full"));
        take(host.saves);
    }

    private static void assertNothing(BlockingQueue<?> queue) throws InterruptedException {
        assertNull(queue.poll(300, TimeUnit.MILLISECONDS));
    }

    private static <T> T take(BlockingQueue<T> queue) throws InterruptedException {
        return Optional.ofNullable(queue.poll(LIMIT_S, TimeUnit.SECONDS)).orElseThrow();
    }
}
