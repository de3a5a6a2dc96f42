package dev.stardust.vm.machine;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class SpareGuestsTest {
    private final List<String> done = new ArrayList<>();
    private final List<Runnable> expiries = new ArrayList<>();
    private final SpareGuests<String> spares = new SpareGuests<>(new Noted(), expiries::add);
    private boolean handOverFails;
    private CompletableFuture<String> next = CompletableFuture.completedFuture("machine");

    private final class Noted implements SpareGuests.Machines<String> {
        @Override
        public CompletionStage<String> prepare(ResolvedSpec spare, String workerGroup) {
            return next;
        }

        @Override
        public CompletionStage<String> handOver(String spare, String machine, PlacedVm vm) {
            return handOverFails
                    ? CompletableFuture.failedStage(new IOException("its worker has died"))
                    : CompletableFuture.completedStage(machine);
        }

        @Override
        public CompletionStage<Void> undoHandOver(String vm) {
            done.add("take back from " + vm);
            return CompletableFuture.completedStage(null);
        }

        @Override
        public CompletionStage<Void> destroy(String spare) {
            done.add("end");
            return CompletableFuture.completedStage(null);
        }
    }

    private Optional<String> take(String vm) {
        return startTaking(vm).join();
    }

    private CompletableFuture<Optional<String>> startTaking(String vm) {
        return startTaking(vm, "");
    }

    private CompletableFuture<Optional<String>> startTaking(String vm, String workerGroup) {
        ResolvedSpec spec = ResolvedSpec.builder()
                .name(vm)
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of())
                .networks(List.of())
                .extras(MachineOptions.NONE)
                .hypervisor(Hypervisor.AUTO)
                .build();
        return spares.take(new PlacedVm(vm, 1, spec, () -> null, null, workerGroup))
                .toCompletableFuture();
    }

    @BeforeEach
    void oneWaits() {
        assertEquals(Optional.empty(), take("first"));
        spares.vmRemoved("first");
    }

    @Test
    void destroysExpiredSpareGuest() {
        expiries.get(0).run();
        assertEquals(List.of("end"), done);
        assertEquals(Optional.empty(), take("late"));
    }

    @Test
    void expiryOfTakenGuestAffectsNoMachine() {
        assertEquals(Optional.of("machine"), take("second"));
        spares.vmRemoved("second");
        expiries.get(0).run();
        assertEquals(List.of(), done);
        assertEquals(Optional.of("machine"), take("third"));
    }

    @Test
    void cleansUpAfterFailedHandover() {
        handOverFails = true;
        assertEquals(Optional.empty(), take("second"));
        assertEquals(List.of("end", "take back from second"), done);
    }

    @Test
    void preparesTheNextGuestWhileAVmWaits() {
        assertEquals(Optional.of("machine"), take("second"));
        next = new CompletableFuture<>();
        spares.vmRemoved("second");
        next = CompletableFuture.completedFuture("early");
        assertFalse(startTaking("third").isDone());
        assertEquals(Optional.of("early"), take("fourth"));
    }

    @Test
    void aVmOfAnotherWorkerGroupGetsNoSpareGuest() {
        assertEquals(Optional.empty(), startTaking("other", "shop").join());
        assertEquals(Optional.of("machine"), take("second"));
    }
}
