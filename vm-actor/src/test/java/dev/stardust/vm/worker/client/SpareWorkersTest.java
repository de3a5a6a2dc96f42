package dev.stardust.vm.worker.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.spec.driver.Accelerator;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests when a host starts, hands out and stops its spare workers. */
class SpareWorkersTest implements SpareWorkers.Processes {
    private static final SpareKind KVM = new SpareKind(null, false, Set.of(), false);
    private static final SpareKind FENCED = new SpareKind(null, false, Set.of(), true);
    private static final SpareKind QEMU = new SpareKind(Accelerator.TCG, true, Set.of(80), false);

    @TempDir
    Path dir;

    private final Map<WorkerSlot, SpareKind> alive = new HashMap<>();
    private final Map<Duration, List<Runnable>> timers = new HashMap<>();
    private final SpareWorkers spares =
            new SpareWorkers(this, (delay, task) -> timers.computeIfAbsent(delay, key -> new ArrayList<>())
                    .add(task));

    @Test
    void givesAGuestAHeadStartOverTheNextSpareUnlessStartsRepeat() {
        spares.expect(KVM);
        WorkerSlot taken = take(KVM);
        assertEquals(Optional.empty(), spares.take(KVM), "a spare is handed out once");

        spares.replaceAfter(taken, KVM);
        elapse(SpareWorkers.HEAD_START);
        taken.running.complete(null);
        assertKinds();

        elapse(SpareWorkers.HEAD_START);
        assertKinds(KVM);

        WorkerSlot repeated = take(KVM);
        spares.replaceAfter(repeated, KVM);
        assertKinds();
        repeated.running.complete(null);
        assertKinds(KVM);

        elapse(SpareWorkers.REPEAT);
        WorkerSlot later = take(KVM);
        spares.replaceAfter(later, KVM);
        later.running.complete(null);
        assertKinds();
    }

    @Test
    void startsOneSpareAfterTheLastOfSeveralStarts() {
        WorkerSlot exits = new WorkerSlot("strict-1");
        spares.replaceAfter(exits, KVM);
        spares.replaceAfter(new WorkerSlot("strict-2"), KVM);
        exits.gone.complete(null);
        assertKinds();

        elapse(SpareWorkers.MAX_DELAY);
        assertKinds(KVM);
    }

    @Test
    void servesOnlyVmsWithTheSameSandbox() {
        spares.expect(QEMU);
        for (SpareKind other : List.of(
                KVM,
                new SpareKind(Accelerator.KVM, true, Set.of(80), false),
                new SpareKind(Accelerator.TCG, true, Set.of(), false),
                new SpareKind(Accelerator.TCG, false, Set.of(), false),
                new SpareKind(Accelerator.TCG, true, Set.of(80), true))) {
            assertEquals(Optional.empty(), spares.take(other), other::toString);
        }
        assertTrue(spares.take(QEMU).isPresent());
    }

    @Test
    void keepsTheTwoMostRecentKindsAndThenThoseOfTheCluster() {
        spares.keep(List.of(FENCED));
        assertKinds(FENCED);
        spares.expect(KVM);
        spares.expect(QEMU);
        assertKinds(KVM, QEMU);

        elapse(SpareWorkers.LIFE);
        assertKinds(FENCED);
        spares.keep(List.of());
        assertKinds();
    }

    @Test
    void keepsNoSpareWhileTheHostIsShortOfMemory() {
        spares.expect(KVM);
        spares.drop();
        spares.expect(QEMU);
        assertKinds();

        elapse(SpareWorkers.PRESSURE_PAUSE);
        assertKinds(KVM, QEMU);
    }

    @Test
    void discardsASpareWhoseSandboxNamesAReplacedFile() throws IOException {
        Files.createFile(dir.resolve("qemu"));
        spares.expect(QEMU);
        Files.move(Files.createFile(dir.resolve("new")), dir.resolve("qemu"), StandardCopyOption.REPLACE_EXISTING);

        assertEquals(Optional.empty(), spares.take(QEMU));
        assertKinds();
    }

    @Test
    void startsNoSpareOnceTheNodeStops() {
        spares.replaceAfter(new WorkerSlot("strict-1"), KVM);
        spares.close();
        elapse(SpareWorkers.MAX_DELAY);
        assertKinds();
    }

    private WorkerSlot take(SpareKind kind) {
        WorkerSlot slot = spares.take(kind).orElseThrow();
        alive.remove(slot);
        return slot;
    }

    private void elapse(Duration delay) {
        Optional.ofNullable(timers.remove(delay)).ifPresent(tasks -> tasks.forEach(Runnable::run));
    }

    private void assertKinds(SpareKind... expected) {
        assertEquals(Set.of(expected), Set.copyOf(alive.values()));
        assertEquals(expected.length, alive.size());
    }

    @Override
    public WorkerSlot spawn(SpareKind kind) {
        WorkerSlot slot = new WorkerSlot("strict-spare");
        alive.put(slot, kind);
        return slot;
    }

    @Override
    public void shutDown(WorkerSlot slot) {
        alive.remove(slot);
    }

    @Override
    public boolean isUsable(WorkerSlot slot) {
        return true;
    }

    @Override
    public List<Path> systemFiles(SpareKind kind) {
        return List.of(dir.resolve("qemu"));
    }
}
