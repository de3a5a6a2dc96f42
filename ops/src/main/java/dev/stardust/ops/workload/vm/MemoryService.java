package dev.stardust.ops.workload.vm;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.host.VmClient;
import dev.stardust.ops.resource.Memories;
import dev.stardust.vm.host.MemoryRequest;
import dev.stardust.vm.host.MemoryRequest.Verb;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ContainerRules;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StateCache;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Forwards the requests for a VM's persistent memory to its host. */
public record MemoryService(Supplier<StateCache> stateCache, Supplier<VmClient> vmClient) {
    private static final Duration SHOW_TIMEOUT = Duration.ofSeconds(20);
    private static final Duration SAVE_TIMEOUT = Duration.ofMinutes(30);

    static ResolvedSpec requirePersistent(ClusterState state, String vm) {
        state.placed(vm);
        ResolvedSpec spec = state.vms().get(vm).spec();
        ContainerRules.requireVm(spec, "use persistent memory in", "Keep its data on a volume, or run it as a VM");
        if (spec.extras().persistentMemory() == null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "VM " + vm
                            + " has no persistent memory: set 'persistentMemory' in its deployment file, or create a VM with 'stardust run --persistent-memory 64MiB IMAGE'");
        }
        return spec;
    }

    CompletionStage<MemoryRequest.Response> askHost(ResolvedSpec vm, Verb verb, String... arguments) {
        return vmClient.get()
                .<MemoryRequest.Response>askLong(
                        vm.name(),
                        verb == Verb.SHOW ? SHOW_TIMEOUT : SAVE_TIMEOUT,
                        "accessing the persistent memory of VM " + vm.name(),
                        replyTo -> new MemoryRequest(vm.name(), verb, List.of(arguments), replyTo))
                .thenApply(response -> {
                    VmReply reply = response.reply();
                    if (!reply.ok()) {
                        // The message may quote the guest.
                        throw new ClusterException(
                                reply.code(),
                                MemoryViews.printable(reply.message().strip()));
                    }
                    return response;
                });
    }

    public CompletionStage<Memories.Status> status(String vm, Verb verb) {
        return stateCache.get().shown().thenCompose(state -> {
            ResolvedSpec spec = requirePersistent(state, vm);
            return askHost(spec, verb).thenApply(response -> MemoryViews.status(state, spec, response.status()));
        });
    }

    public CompletionStage<Memories.Region[]> regions(String vm, Verb verb, String... arguments) {
        return stateCache
                .get()
                .shown()
                .thenCompose(state -> askHost(requirePersistent(state, vm), verb, arguments))
                .thenApply(response -> MemoryViews.regions(response.status()));
    }
}
