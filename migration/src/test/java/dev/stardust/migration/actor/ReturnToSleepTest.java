package dev.stardust.migration.actor;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.VmReply;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class ReturnToSleepTest {
    /** Counts the requests to a host that refuses the first one. The VM's machine, or null, changes with that refusal. */
    private static int requests(String machineBefore, String machineAfter, boolean woken) {
        AtomicInteger sent = new AtomicInteger();
        VmReply refused = VmReply.failed("web", ErrorCode.CONFLICT, "VM web is migrating");
        ReturnToSleep task = new ReturnToSleep(
                () -> Optional.ofNullable(sent.get() == 0 ? machineBefore : machineAfter),
                () -> CompletableFuture.completedStage(woken),
                () -> CompletableFuture.completedStage(sent.incrementAndGet() == 1 ? refused : VmReply.done("web")));
        task.start().toCompletableFuture().join();
        return sent.get();
    }

    @Test
    void refusedRequestIsRepeatedForTheSameMachine() {
        assertEquals(2, requests("migrated", "migrated", false));
    }

    @Test
    void newVmWithTheSameNameStaysAwake() {
        assertEquals(1, requests("migrated", "new", false));
        assertEquals(1, requests("migrated", null, false), "the new VM has no machine yet");
        assertEquals(1, requests(null, null, false), "the old VM was removed while it woke");
    }

    @Test
    void vmThatAUserHasWokenStaysAwake() {
        assertEquals(0, requests("migrated", "migrated", true));
    }
}
