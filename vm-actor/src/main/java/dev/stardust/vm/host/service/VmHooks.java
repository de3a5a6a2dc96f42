package dev.stardust.vm.host.service;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.cluster.background.BlockingTasks.Step;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.machine.Preparation;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs a list of hooks as one, in the order that {@link VmHook} states. Outside recovery, the first failure ends a step.
 */
public final class VmHooks implements VmHook {
    private static final Logger LOG = LoggerFactory.getLogger(VmHooks.class);

    private final List<VmHook> forward;
    private final List<VmHook> reverse;

    private interface Wrapper {
        void run(VmHook hook, Step next) throws IOException;
    }

    VmHooks(List<VmHook> hooks) {
        forward = List.copyOf(hooks);
        reverse = new ArrayList<>(hooks);
        Collections.reverse(reverse);
    }

    private static void nest(List<VmHook> hooks, Wrapper wrapper, Step operation) throws IOException {
        if (hooks.isEmpty()) {
            operation.run();
        } else {
            wrapper.run(hooks.get(0), () -> nest(hooks.subList(1, hooks.size()), wrapper, operation));
        }
    }

    private CompletionStage<?> chain(Function<VmHook, CompletionStage<?>> step) {
        CompletionStage<?> done = CompletableFuture.completedStage(null);
        for (VmHook hook : forward) {
            done = done.thenCompose(previous -> step.apply(hook));
        }
        return done;
    }

    /** Runs one step of a recovery. After a failure, it logs the error and returns the record unchanged. */
    public static VmRecord attempt(VmRecord vm, BlockingTasks.Work<VmRecord> step) {
        try {
            return step.get();
        } catch (IOException | RuntimeException e) {
            LOG.error("cannot take over VM {}: {}", vm.name(), e.getMessage());
            return vm;
        }
    }

    @Override
    public VmRecord configure(VmRecord vm, ResolvedSpec replaced, boolean fresh) throws IOException {
        VmRecord configured = vm;
        for (VmHook hook : forward) {
            configured = hook.configure(configured, replaced, fresh);
        }
        return configured;
    }

    @Override
    public CompletionStage<RemoteMachine> start(Start start, Function<Start, CompletionStage<RemoteMachine>> next) {
        Function<Start, CompletionStage<RemoteMachine>> all = next;
        for (VmHook hook : reverse) {
            Function<Start, CompletionStage<RemoteMachine>> rest = all;
            all = each -> hook.start(each, rest);
        }
        return CompletableFuture.completedFuture(start).thenCompose(all);
    }

    @Override
    public void prepare(Preparation machine) throws IOException {
        for (VmHook hook : forward) {
            hook.prepare(machine);
        }
    }

    @Override
    public String warning(String vm) {
        return reverse.stream()
                .map(hook -> hook.warning(vm))
                .filter(text -> !text.isEmpty())
                .findFirst()
                .orElse("");
    }

    @Override
    public void statusChanged(ResolvedSpec spec, VmView vm) {
        forward.forEach(hook -> hook.statusChanged(spec, vm));
    }

    @Override
    public void suspend(Suspension suspension, Step next) throws IOException {
        nest(forward, (hook, rest) -> hook.suspend(suspension, rest), next);
    }

    @Override
    public void sleep(Suspension suspension, Step next) throws IOException {
        nest(forward, (hook, rest) -> hook.sleep(suspension, rest), next);
    }

    @Override
    public void resume(Suspension suspension, Step next) throws IOException {
        nest(forward, (hook, rest) -> hook.resume(suspension, rest), next);
    }

    @Override
    public void wakeFailed(String vm, GuestHandler guests, String why) {
        reverse.forEach(hook -> hook.wakeFailed(vm, guests, why));
    }

    @Override
    public CompletionStage<?> outgoing(ResolvedSpec vm, ObjectNode offer) {
        return chain(hook -> hook.outgoing(vm, offer));
    }

    @Override
    public CompletionStage<?> incoming(Move move, String offer) {
        return chain(hook -> hook.incoming(move, offer));
    }

    @Override
    public void expect(VmRecord vm, boolean postCopy) throws IOException {
        for (VmHook hook : forward) {
            hook.expect(vm, postCopy);
        }
    }

    @Override
    public CompletionStage<?> handOver(String vm, String target) {
        return chain(hook -> hook.handOver(vm, target));
    }

    @Override
    public CompletionStage<?> arrived(Move move) {
        return chain(hook -> hook.arrived(move));
    }

    @Override
    public CompletionStage<?> moved(Move move, boolean stays) {
        return chain(hook -> hook.moved(move, stays));
    }

    @Override
    public void storedFiles(String vm, Map<String, Path> files) throws IOException {
        for (VmHook hook : forward) {
            hook.storedFiles(vm, files);
        }
    }

    @Override
    public void removeLeftovers(List<VmRecord> running) throws IOException {
        for (VmHook hook : forward) {
            hook.removeLeftovers(running);
        }
    }

    @Override
    public VmRecord recover(VmRecord vm, boolean running) {
        VmRecord recovered = vm;
        for (VmHook hook : forward) {
            VmRecord before = recovered;
            recovered = attempt(before, () -> hook.recover(before, running));
        }
        return recovered;
    }

    @Override
    public void recoverOperation(VmRecord vm, boolean assigned) {
        forward.forEach(hook -> attempt(vm, () -> {
            hook.recoverOperation(vm, assigned);
            return vm;
        }));
    }

    /** Returns the first problem. */
    @Override
    public CompletionStage<Optional<String>> stop(String vm) {
        CompletionStage<Optional<String>> problem = CompletableFuture.completedStage(Optional.empty());
        for (VmHook hook : reverse) {
            problem = problem.thenCompose(first -> hook.stop(vm).thenApply(own -> first.or(() -> own)));
        }
        return problem;
    }

    @Override
    public void release(VmRecord vm, Step next) throws IOException {
        nest(reverse, (hook, rest) -> hook.release(vm, rest), next);
    }

    @Override
    public void reset(ResolvedSpec vm) throws IOException {
        for (VmHook hook : reverse) {
            hook.reset(vm);
        }
    }

    @Override
    public void delete(String vm, Step next) throws IOException {
        nest(reverse, (hook, rest) -> hook.delete(vm, rest), next);
    }

    @Override
    public void deleted(String vm) throws IOException {
        for (VmHook hook : reverse) {
            hook.deleted(vm);
        }
    }
}
