package dev.stardust.scheduler.actor;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.rollout.FakeHosts;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.host.service.GracefulStop;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;

final class GracefulStopTest {
    private static final int LEVEL_OF_0_4 = 24;
    private static final VmReply DONE = VmReply.done("v");
    private static final VmReply NO_AGENT = VmReply.failed("v", ErrorCode.REFUSED, "no agent");

    private final List<String> requests = new CopyOnWriteArrayList<>();

    /** The host gives {@code first} as its first reply, or none for null, and reports the states in their order. */
    private VmReply stop(int level, Integer timeS, VmReply first, VmState... states) {
        ResolvedSpec spec = ResolvedSpec.builder()
                .name("v")
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of())
                .build();
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        ClusterState clusterState = ClusterState.EMPTY.with(List.of(
                Kind.HOSTS.put("a", new HostEntry("a", address, 4096, 2, null, false, level)),
                Kind.ALIVE.put("a", "boot"),
                Kind.VMS.put(
                        "v",
                        VmEntry.builder()
                                .spec(spec)
                                .asked("file")
                                .command("command")
                                .build()),
                Kind.PLACEMENTS.put("v", new Placement("a", 1))));
        Queue<VmState> left = new ArrayDeque<>(List.of(states));
        try (FakeHosts hosts = new FakeHosts()) {
            HostClient hostClient = new HostClient(hosts.connect(List.of("a"), message -> {
                if (message instanceof HostActor.Describe describe) {
                    String state = left.remove().label();
                    requests.add(state);
                    VmView view = new VmView("v", state, "", 1, 0, "", 0, "", null, null, false, 0);
                    describe.replyTo().tell(new HostActor.HostReport("a", List.of(view), false));
                } else if (message instanceof HostActor.LifecycleRequest act) {
                    requests.add(act.verb() + " " + act.patienceS());
                    Optional.ofNullable(requests.size() == 1 ? first : DONE).ifPresent(act.replyTo()::tell);
                }
            }));
            return new GracefulStop(hostClient, clusterState, "v", timeS, StopCause.requestedBy("ann"))
                    .send()
                    .toCompletableFuture()
                    .join();
        }
    }

    @Test
    void theHostDoesAllTheWork() {
        assertEquals(DONE, stop(HostEntry.LEVEL, 300, DONE));
        assertEquals(List.of("END 300"), requests);
    }

    @Test
    void aStopEndsAlthoughTheRestartedHostNeverReplies() {
        assertEquals(DONE, stop(HostEntry.LEVEL, 300, null, VmState.RUNNING, VmState.ENDED, VmState.ENDED));
        assertEquals(List.of("END 300", "running", "ended", "ended"), requests);
    }

    @Test
    void anOlderHostPowersOffOnlyAfterTheGuestHasShutDown() {
        assertEquals(DONE, stop(LEVEL_OF_0_4, 300, DONE, VmState.RUNNING, VmState.STOPPING, VmState.ENDED));
        assertEquals(List.of("SHUT_DOWN 300", "running", "stopping", "ended", "STOP 300"), requests);
    }

    @Test
    void aGuestWithoutAnAgentOnAnOlderHostIsAwaitedOnlyWhileItStops() {
        stop(LEVEL_OF_0_4, null, NO_AGENT, VmState.RUNNING);
        assertEquals(List.of("SHUT_DOWN null", "running", "STOP null"), requests);
        requests.clear();
        stop(LEVEL_OF_0_4, null, NO_AGENT, VmState.STOPPING, VmState.STOPPED);
        assertEquals(List.of("SHUT_DOWN null", "stopping", "stopped", "STOP null"), requests);
    }

    @Test
    void aChosenGracePeriodAlsoAppliesToThePowerButtonOnAnOlderHost() {
        stop(LEVEL_OF_0_4, 300, NO_AGENT, VmState.RUNNING, VmState.ENDED);
        assertEquals(List.of("SHUT_DOWN 300", "POWER_BUTTON 300", "running", "ended", "STOP 300"), requests);
    }

    @Test
    void anOlderHostDoesNotPowerOffAGuestThatItCouldNotAsk() {
        VmReply migrating = VmReply.failed("v", ErrorCode.CONFLICT, "it is migrating");
        assertEquals(migrating, stop(LEVEL_OF_0_4, 300, migrating));
        assertEquals(List.of("SHUT_DOWN 300"), requests);
    }
}
