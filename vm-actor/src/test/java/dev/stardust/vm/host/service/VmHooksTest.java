package dev.stardust.vm.host.service;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.cluster.background.BlockingTasks.Step;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.machine.Preparation;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.junit.jupiter.api.Test;

class VmHooksTest {
    private static final VmRecord VM = VmRecord.of("vm", null, 1, VmState.RUNNING, "");

    private final List<String> calls = new ArrayList<>();
    private final VmHooks hooks = new VmHooks(List.of(new Logged("a"), new Logged("b"), new Logged("c")));
    private String failing = "";

    /** Logs its calls, and appends its name to the reason in the record. */
    private final class Logged implements VmHook {
        private final String name;

        Logged(String name) {
            this.name = name;
        }

        private VmRecord visit(VmRecord vm) {
            calls.add(name);
            if (name.equals(failing)) {
                throw new IllegalStateException(name);
            }
            return vm.in(vm.state(), vm.reason() + name);
        }

        private void wrap(Step next) throws IOException {
            visit(VM);
            try {
                next.run();
            } catch (IllegalStateException e) {
                calls.add("undo-" + name);
                throw e;
            }
        }

        @Override
        public VmRecord configure(VmRecord vm, ResolvedSpec replaced, boolean fresh) {
            return visit(vm);
        }

        @Override
        public CompletionStage<RemoteMachine> start(Start start, Function<Start, CompletionStage<RemoteMachine>> next) {
            return next.apply(new Start(visit(start.vm()), start.source(), null));
        }

        @Override
        public void prepare(Preparation machine) {
            visit(VM);
        }

        @Override
        public void suspend(Suspension suspension, Step next) throws IOException {
            wrap(next);
        }

        @Override
        public CompletionStage<?> moved(Move move, boolean stays) {
            return CompletableFuture.completedStage(visit(VM));
        }

        @Override
        public VmRecord recover(VmRecord vm, boolean running) {
            return visit(vm);
        }

        @Override
        public void release(VmRecord vm, Step next) throws IOException {
            wrap(next);
        }

        @Override
        public void delete(String vm, Step next) throws IOException {
            wrap(next);
        }

        @Override
        public void deleted(String vm) {
            visit(VM);
        }
    }

    private CompletableFuture<RemoteMachine> start() {
        return hooks.start(new VmHook.Start(VM, null, null), start -> {
                    calls.add("machine-" + start.vm().reason());
                    return CompletableFuture.completedStage(null);
                })
                .toCompletableFuture();
    }

    private void assertCalls(String expected) {
        assertEquals(expected, String.join(" ", calls));
        calls.clear();
    }

    @Test
    void preparesSuspendsAndMovesInOrder() throws IOException {
        assertEquals("abc", hooks.configure(VM, null, true).reason());
        assertCalls("a b c");
        start().join();
        assertCalls("a b c machine-abc");
        hooks.prepare(null);
        assertCalls("a b c");
        hooks.suspend(null, () -> calls.add("pause"));
        assertCalls("a b c pause");
        hooks.moved(null, true).toCompletableFuture().join();
        assertCalls("a b c");
    }

    @Test
    void releasesInReverseOrder() throws IOException {
        hooks.release(VM, () -> calls.add("record"));
        assertCalls("c b a record");
        hooks.delete("vm", () -> calls.add("files"));
        hooks.deleted("vm");
        assertCalls("c b a files c b a");
    }

    @Test
    void failureSkipsTheOperationAndUndoesEarlierHooks() {
        failing = "c";
        assertThrows(IllegalStateException.class, () -> hooks.suspend(null, () -> calls.add("pause")));
        assertCalls("a b c undo-b undo-a");
    }

    @Test
    void failureOfAStartIsReportedInItsStage() {
        failing = "a";
        CompletableFuture<RemoteMachine> machine = start();
        assertEquals(
                "a",
                assertThrows(CompletionException.class, machine::join)
                        .getCause()
                        .getMessage());
        assertCalls("a");
    }

    @Test
    void recoveryContinuesAfterAFailure() {
        failing = "b";
        assertEquals("ac", hooks.recover(VM, true).reason());
        assertCalls("a b c");
    }
}
