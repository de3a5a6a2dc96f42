package dev.stardust.scheduler.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

final class RemoveTest {
    @Test
    void aRunningVmIsNotRemovedBecauseItsHostIsSlow() {
        assertRefused(FakeHosts.running("v"), 2500, "cannot remove VM v: it is running");
    }

    @Test
    void aRemovalDoesNotCutAGracePeriodShort() {
        VmView stopping = new VmView("v", VmState.STOPPING.label(), "", 1, 0, "", 0, "", null, null, false, 0);
        assertRefused(stopping, 0, "cannot remove VM v: it is still stopping");
    }

    private static void assertRefused(VmView view, long delayMs, String error) {
        ResolvedSpec spec = ResolvedSpec.builder()
                .name("v")
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of())
                .build();
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        ClusterState state = ClusterState.EMPTY.with(List.of(
                Kind.HOSTS.put("a", new HostEntry("a", address, 4096, 2, null, false, HostEntry.LEVEL)),
                Kind.ALIVE.put("a", "boot"),
                Kind.VMS.put(
                        "v",
                        VmEntry.builder()
                                .spec(spec)
                                .asked("file")
                                .command("command")
                                .build()),
                Kind.PLACEMENTS.put("v", new Placement("a", 1))));
        List<Object> otherRequests = new CopyOnWriteArrayList<>();
        try (FakeHosts hosts = new FakeHosts()) {
            HostClient slow = new HostClient(hosts.connect(List.of("a"), message -> {
                if (message instanceof HostActor.Describe describe) {
                    CompletableFuture.delayedExecutor(delayMs, TimeUnit.MILLISECONDS)
                            .execute(
                                    () -> describe.replyTo().tell(new HostActor.HostReport("a", List.of(view), false)));
                } else {
                    otherRequests.add(message);
                }
            }));
            var removal = new Remove("v", false, null).plan(state).work().run(null, slow, null);
            CompletionException refused = assertThrows(CompletionException.class, removal.toCompletableFuture()::join);
            assertTrue(refused.getMessage().contains(error), refused.getMessage());
            assertEquals(List.of(), otherRequests);
        }
    }
}
