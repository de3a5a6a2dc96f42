package dev.stardust.ops.workload.vm;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.ops.api.Caller;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.api.rights.SpecRights;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Resizes;
import dev.stardust.ops.resource.Resizes.Attachment;
import dev.stardust.ops.resource.Resizes.Resized;
import dev.stardust.scheduler.actor.SchedulerClient;
import dev.stardust.scheduler.rollout.Resize;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeviceEdits;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResizeEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SizeEdits;
import dev.stardust.vm.state.SpecChange;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiFunction;
import java.util.function.Supplier;

/** Resizes a VM or changes its devices: computes the new spec, and submits it to the scheduler. */
public record VmResizer(
        Supplier<StateCache> stateCache,
        Supplier<SchedulerClient> leader,
        Supplier<EventLog> eventLog,
        Supplier<FileExecutor> io,
        HardwareEdits edits) {
    private static final int MAX_TIMEOUT_S = 3_600;

    public CompletionStage<Resized> update(String name, Resizes.Size size) {
        if (size.socket() != null && size.cpus() == null) {
            throw HardwareEdits.usage("--socket needs the new total of vCPUs: add --cpus");
        }
        if (size.numaNode() != null && size.memory() == null) {
            throw HardwareEdits.usage("--numa-node needs the new total of memory: add --memory");
        }
        ObjectNode fields = Api.JSON.valueToTree(size);
        fields.remove(List.of("socket", "numaNode", "timeoutS"));
        if (fields.isEmpty()) {
            throw HardwareEdits.usage(
                    "nothing to update: specify --cpus, --memory, --disk-size, --max-cpus or --max-memory");
        }
        return change(name, size.timeoutS(), (state, vm) -> {
            fields.putIfAbsent("cpus", fields.numberNode(vm.spec().cpus().count()));
            fields.putIfAbsent("memory", fields.textNode(vm.spec().memoryMib() + "MiB"));
            VmSpec asked = HardwareEdits.parse(fields.put("image", "root"));
            Shape limits = asked.extras().shape();
            ResolvedSpec next = SizeEdits.withCpus(vm.spec(), asked.cpus().count(), size.socket());
            next = SizeEdits.withMemory(next, asked.memoryMib(), size.numaNode());
            next = SizeEdits.withLimits(next, limits.maxCpus(), limits.maxMemoryMib());
            Integer diskMib = asked.disks().get(0).sizeMib();
            return diskMib == null ? vm.resized(next) : edits.withRootDisk(vm.resized(next), diskMib);
        });
    }

    public CompletionStage<Attachment[]> devices(String vm) {
        FileExecutor io = this.io.get();
        return stateCache
                .get()
                .shown()
                .thenApplyAsync(
                        state -> {
                            state.placed(vm);
                            return Attachments.attachments(
                                            state, state.vms().get(vm).spec(), edits.disks()::sizeBytes)
                                    .toArray(Attachment[]::new);
                        },
                        io);
    }

    public CompletionStage<Resized> add(String name, Resizes.AddDevice request, Caller caller) {
        return change(name, request.timeoutS(), (state, vm) -> {
            ResolvedSpec next = edits.withDevice(state, vm.spec(), request);
            SpecRights.requireChange(caller, vm.spec(), next);
            return vm.resized(next);
        });
    }

    public CompletionStage<Resized> remove(String name, Resizes.RemoveDevice request) {
        return change(
                name,
                request.timeoutS(),
                (state, vm) -> vm.resized(DeviceEdits.remove(
                        vm.spec(), request.device(), Objects.requireNonNullElse(request.delete(), false))));
    }

    /** @param edit returns the VM's new entry; it may block */
    private CompletionStage<Resized> change(
            String vm, Integer timeout, BiFunction<ClusterState, VmEntry, VmEntry> edit) {
        int timeoutS = Objects.requireNonNullElse(timeout, ResizeEntry.DEFAULT_TIMEOUT_S);
        if (timeoutS < 1 || timeoutS > MAX_TIMEOUT_S) {
            throw HardwareEdits.usage("the timeout must be from 1 to " + MAX_TIMEOUT_S + " seconds, not " + timeoutS);
        }
        StateCache stateCache = this.stateCache.get();
        SchedulerClient leader = this.leader.get();
        EventLog eventLog = this.eventLog.get();
        FileExecutor io = this.io.get();
        return stateCache
                .current()
                .thenComposeAsync(
                        state -> {
                            state.requireAlive(vm);
                            VmEntry before = state.vms().get(vm);
                            VmEntry wanted = edit.apply(state, before);
                            ResolvedSpec next = wanted.spec();
                            return submit(stateCache, leader, before, wanted, timeoutS)
                                    .thenApply(steps -> {
                                        List<String> fields = SpecChange.resourceDifferences(before.spec(), next);
                                        if (!fields.isEmpty()) {
                                            eventLog.addForVm(
                                                    vm,
                                                    next.id(),
                                                    "changed " + String.join(", ", fields)
                                                            + (steps.isEmpty() ? "" : ": " + String.join("; ", steps)));
                                        }
                                        return new Resized(
                                                vm,
                                                next.cpus().count(),
                                                next.memoryMib(),
                                                Attachments.added(state, before.spec(), next),
                                                steps);
                                    });
                        },
                        io);
    }

    /** Returns the steps that the host took. */
    private static CompletionStage<List<String>> submit(
            StateCache stateCache, SchedulerClient leader, VmEntry before, VmEntry wanted, int timeoutS) {
        String vm = before.spec().name();
        AtomicReference<String> steps = new AtomicReference<>("");
        return leader.decide("changing VM " + vm, replyTo -> Resize.of(before, wanted, timeoutS, replyTo))
                .thenCompose(decision -> leader.follow(
                        decision,
                        progress -> steps.set(progress.message()),
                        () -> stateCache
                                .now()
                                .find(Kind.RESIZES, vm)
                                .filter(resize ->
                                        resize.id().equals(decision.decided().id()))
                                .isPresent(),
                        resumes -> "the leader went down during the change of VM " + vm
                                + ". The next leader finishes the change: see 'stardust events " + vm + "'"))
                .thenApply(done -> steps.get().lines().toList());
    }
}
