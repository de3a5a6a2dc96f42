package dev.stardust.ops.workload.vm;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.host.VmClient;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.workload.image.KernelService;
import dev.stardust.vm.boot.LayerSupport;
import dev.stardust.vm.boot.secure.BootVerifier;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.KernelEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MemoryEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.RolloutEntry;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Restarts a VM with another kernel. The VM keeps its disks and its persistent memory. */
public record KernelChange(
        Supplier<StateCache> stateCache,
        Supplier<VmClient> vmClient,
        Supplier<ChunkNode> chunkNode,
        Supplier<FileExecutor> io) {
    private static final Duration RESTART_TIMEOUT = Duration.ofMinutes(3);

    public CompletionStage<Named> run(String vm, String kernel) {
        StateCache stateCache = this.stateCache.get();
        VmClient vmClient = this.vmClient.get();
        ChunkNode chunkNode = this.chunkNode.get();
        FileExecutor io = this.io.get();
        return stateCache
                .current()
                .thenCompose(state -> io.submit(() -> requireMountable(chunkNode, state, vm, kernel)))
                .thenCompose(checked ->
                        stateCache.change("setting the kernel of VM " + vm, state -> plan(state, vm, kernel)))
                .thenCompose(spec -> vmClient.<VmReply>askLong(
                                vm,
                                RESTART_TIMEOUT.plusSeconds(spec.patienceS()),
                                "restarting VM " + vm,
                                replyTo -> new HostActor.RunAs(vm, spec, false, true, replyTo))
                        .exceptionally(failure -> HostClient.failed(vm, failure)))
                .thenApply(reply -> {
                    if (!reply.ok()) {
                        throw new ClusterException(
                                reply.code(),
                                "VM " + vm + " did not restart with kernel " + kernel + ": " + reply.message()
                                        + ". Run 'stardust kernel set' again, with this kernel or the previous one");
                    }
                    return new Named(vm);
                });
    }

    private static Void requireMountable(ChunkNode chunkNode, ClusterState state, String vm, String name)
            throws IOException {
        KernelEntry kernel = state.kernels().byName().get(name);
        boolean layered = state.find(Kind.VMS, vm)
                .map(entry -> entry.spec().linux())
                .filter(ImageLinux::layered)
                .isPresent();
        if (layered && kernel != null && !LayerSupport.of(kernel, chunkNode.tier())) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot change the kernel of VM " + vm
                            + ": its layered root needs the modules erofs and overlay, which kernel " + name
                            + " lacks. Import the kernel with its modules");
        }
        return null;
    }

    /** Stores the kernel and the approval of its initrd in one transaction. A deploy keeps the kernel of an existing VM. */
    private static Change<ResolvedSpec> plan(ClusterState state, String vm, String name) {
        state.requireAlive(vm);
        KernelService.require(state, name);
        VmEntry entry = state.vms().get(vm).updated();
        requireChangeable(state, entry);
        KernelEntry kernel = state.kernels().byName().get(name);
        ResolvedSpec spec = withKernel(entry.spec(), kernel);
        VmEntry changed = entry.first() == null
                ? entry.with(spec)
                : entry.with(withKernel(entry.first(), kernel)).restoredAs(spec);
        // A failover from an earlier snapshot would undo the change.
        List<Op> ops = new ArrayList<>(List.of(Kind.VMS.put(vm, changed.at(null))));
        MemoryEntry.of(state, spec)
                .filter(memory -> spec.hasSecureBoot() && memory.approved() != null)
                .map(memory -> memory.withApproved(BootVerifier.approvingInitrd(memory.approved(), spec)))
                .ifPresent(memory -> ops.add(Kind.MEMORIES.put(vm, memory)));
        return new Change<>(
                List.of(
                        state.unchanged(Kind.VMS, vm),
                        state.unchanged(Kind.PLACEMENTS, vm),
                        state.unchanged(Kind.BOOKINGS, vm),
                        state.unchanged(Kind.RESIZES, vm),
                        state.unchanged(Kind.MEMORIES, vm),
                        state.unchanged(Kind.KERNELS, name),
                        state.unchanged(Kind.ROLLOUTS, entry.deployment())),
                ops,
                spec);
    }

    /** Saved memory contains the previous kernel, so the result always boots. */
    private static ResolvedSpec withKernel(ResolvedSpec spec, KernelEntry kernel) {
        return spec.linux() == null
                ? spec
                : spec.booting().withSystem(spec.disks(), spec.linux().withKernel(kernel), spec.workload());
    }

    private static void requireChangeable(ClusterState state, VmEntry entry) {
        String vm = entry.spec().name();
        String cannot = "cannot change the kernel of VM " + vm + ": ";
        ImageLinux linux = entry.spec().linux();
        if (entry.spec().hypervisor() == Hypervisor.CONTAINER) {
            throw new ClusterException(
                    ErrorCode.REFUSED, cannot + "it is a container, which runs on its host's kernel");
        }
        if (linux == null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    cannot + "it does not boot Linux from an image. Set 'kernel' in its deployment file instead");
        }
        if (linux.root() != null && linux.root().startsWith("/dev/mapper/")) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    cannot
                            + "its root is a logical volume, which needs the image's own initrd. Import an updated image instead");
        }
        if (entry.passing() != null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    cannot + "it was started with --rm, so a restart would remove it. Start a VM without --rm");
        }
        if (state.goingTo(vm).isPresent()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, cannot + "it is being migrated. Try again when the migration has finished");
        }
        if (state.find(Kind.RESIZES, vm).isPresent()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    cannot + "its size or devices are being changed. Try again when that has finished");
        }
        if (entry.awaitsHost()
                || state.find(Kind.ROLLOUTS, entry.deployment())
                        .filter(RolloutEntry::unfinished)
                        .isPresent()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    cannot + "a deploy of " + entry.deployment() + " has not finished. Wait for it, or deploy again");
        }
    }
}
