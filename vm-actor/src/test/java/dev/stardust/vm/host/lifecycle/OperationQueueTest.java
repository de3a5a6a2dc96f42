package dev.stardust.vm.host.lifecycle;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.lifecycle.OperationTable.Rule;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;

class OperationQueueTest {
    private long nowNs;
    private final OperationQueue queue = new OperationQueue("vm", () -> nowNs);
    private final List<Operation> running = new ArrayList<>();
    private final List<String> refusals = new ArrayList<>();

    private Operation operation(OperationKind kind) {
        return Operation.lasting(kind, refusal -> refusals.add(refusal.message()), running::add);
    }

    private Operation submit(Operation operation) {
        queue.submit(operation);
        queue.dispatch();
        return operation;
    }

    private void finish(Operation operation) {
        running.remove(operation);
        queue.finish(operation);
        queue.dispatch();
    }

    @Test
    void everyPairEndsAsTheTableSays() {
        for (OperationKind firstKind : OperationKind.values()) {
            for (OperationKind secondKind : OperationKind.values()) {
                String pair = secondKind + " after " + firstKind;
                Rule rule = OperationTable.rule(firstKind, secondKind);
                Operation first = submit(operation(firstKind));
                Operation second = submit(operation(secondKind));

                assertEquals(rule == Rule.CANCELS, first.isCancelled(), pair);
                assertEquals(
                        rule == Rule.ALONGSIDE
                                || (rule == Rule.CANCELS && OperationTable.overtakes(firstKind, secondKind)),
                        running.contains(second),
                        pair);
                finish(first);
                assertEquals(rule == Rule.REFUSED ? List.of() : List.of(second), running, pair);
                assertEquals(rule == Rule.REFUSED ? 1 : 0, refusals.size(), pair);
                finish(second);
                refusals.clear();
            }
        }
    }

    @Test
    void randomSequencesAnswerEveryOperationOnceAndNeverBreakTheTable() {
        OperationKind[] kinds = OperationKind.values();
        for (int seed = 0; seed < 300; seed++) {
            Random random = new Random(seed);
            String run = "seed " + seed;
            int[] answers = new int[40];
            for (int i = 0; i < answers.length; i++) {
                int index = i;
                submit(Operation.lasting(kinds[random.nextInt(kinds.length)], refusal -> answers[index]++, second -> {
                    answers[index]++;
                    running.add(second);
                }));
                assertCompatible(run);
                while (!running.isEmpty() && random.nextBoolean()) {
                    finish(running.get(random.nextInt(running.size())));
                    assertCompatible(run);
                }
            }
            while (!running.isEmpty()) {
                finish(running.get(0));
            }
            assertFalse(queue.has(kind -> true), run);
            for (int count : answers) {
                assertEquals(1, count, run);
            }
        }
    }

    private void assertCompatible(String run) {
        for (int i = 0; i < running.size(); i++) {
            for (Operation second : running.subList(i + 1, running.size())) {
                Operation first = running.get(i);
                assertTrue(
                        OperationTable.rule(first.kind(), second.kind()) == Rule.ALONGSIDE
                                || (first.isCancelled() && OperationTable.overtakes(first.kind(), second.kind())),
                        run + ": " + second.kind() + " runs beside " + first.kind());
            }
        }
    }

    @Test
    void killCancelsRunningAndWaitingOperations() {
        Operation sleep = submit(operation(OperationKind.SLEEP));
        submit(operation(OperationKind.SNAPSHOT));
        Operation kill = submit(operation(OperationKind.KILL));

        assertTrue(sleep.isCancelled());
        assertEquals(
                List.of("cannot take a snapshot of VM vm: the request was cancelled, because the VM is stopping"),
                refusals);
        assertEquals(kill, queue.shown().orElseThrow());
        finish(sleep);
        assertEquals(List.of(kill), running);
    }

    @Test
    void startAfterACancelledStartWaitsInsteadOfBeingRefused() {
        queue.follow(VmState.STARTING);
        Operation kill = submit(operation(OperationKind.KILL));
        Operation start = submit(operation(OperationKind.START));

        queue.follow(VmState.RUNNING);
        queue.dispatch();
        assertEquals(List.of(kill), running);
        finish(kill);
        assertEquals(List.of(start), running);
    }

    @Test
    void waitingEndsAtItsLimitWithTheReason() {
        queue.follow(VmState.STARTING);
        submit(operation(OperationKind.PAUSE));
        nowNs += OperationTable.SHORT_LIMIT.toNanos() - 1;
        queue.dispatch();
        assertEquals(List.of(), refusals);

        nowNs++;
        queue.dispatch();
        assertEquals(List.of("cannot pause VM vm: it is starting. Try again when that has finished"), refusals);
    }

    @Test
    void backgroundWorkWaitsOnlyForWhatItCancels() {
        Operation dedup = submit(operation(OperationKind.DEDUP));
        Operation sleep = submit(operation(OperationKind.SLEEP).inBackground());
        submit(operation(OperationKind.SNAPSHOT).inBackground());
        assertEquals(1, refusals.size());

        finish(dedup);
        assertEquals(List.of(sleep), running);
    }

    @Test
    void prerequisiteRunsFirst() {
        AtomicBoolean asleep = new AtomicBoolean(true);
        Operation wake = operation(OperationKind.WAKE);
        Operation change = submit(operation(OperationKind.CHANGE).after(() -> asleep.get() ? wake : null));
        assertEquals(List.of(wake), running);

        asleep.set(false);
        finish(wake);
        assertEquals(List.of(change), running);
    }

    @Test
    void operationThatThrowsIsRefusedAndFreesTheVm() {
        submit(Operation.lasting(OperationKind.CHANGE, refusal -> refusals.add(refusal.message()), operation -> {
            throw new IllegalStateException("broken");
        }));

        assertEquals(List.of("broken"), refusals);
        assertFalse(queue.has(kind -> true));
    }
}
