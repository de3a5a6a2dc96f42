package dev.stardust.ops.vm;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.host.VmClient;
import dev.stardust.ops.image.KernelService;
import dev.stardust.ops.resource.Named;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.VmReply;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.ImageLinux;
import dev.stardust.vm.catalog.KernelEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.MemoryEntry;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.RolloutEntry;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.image.LayerSupport;
import dev.stardust.vm.secureboot.BootVerifier;
import dev.stardust.vm.spec.Hypervisor;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Restarts a VM with another kernel. The VM keeps its disks and its persistent memory. */
public record KernelChange(
        Supplier<Catalog> catalog,
        Supplier<VmClient> vmClient,
        Supplier<ChunkNode> chunkNode,
        Supplier<FileExecutor> io) {
    private static final Duration RESTART_TIMEOUT = Duration.ofMinutes(3);

    public CompletionStage<Named> run(String vm, String kernel) {
        Catalog catalog = this.catalog.get();
        VmClient vmClient = this.vmClient.get();
        ChunkNode chunkNode = this.chunkNode.get();
        FileExecutor io = this.io.get();
        return catalog.current()
                .thenCompose(picture -> io.submit(() -> requireMountable(chunkNode, picture, vm, kernel)))
                .thenCompose(checked ->
                        catalog.change("setting the kernel of VM " + vm, picture -> plan(picture, vm, kernel)))
                .thenCompose(spec -> vmClient.<VmReply>askLong(
                                vm,
                                RESTART_TIMEOUT.plusSeconds(spec.patienceS()),
                                "restarting VM " + vm,
                                replyTo -> new HostActor.RunAs(vm, spec, false, true, replyTo))
                        .exceptionally(failure -> HostDesk.failed(vm, failure)))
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

    private static Void requireMountable(ChunkNode chunkNode, Picture picture, String vm, String name)
            throws IOException {
        KernelEntry kernel = picture.kernels().byName().get(name);
        boolean layered = picture.find(Kind.VMS, vm)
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
    private static Change<ResolvedSpec> plan(Picture picture, String vm, String name) {
        picture.requireAlive(vm);
        KernelService.require(picture, name);
        VmEntry entry = picture.vms().get(vm).updated();
        requireChangeable(picture, entry);
        KernelEntry kernel = picture.kernels().byName().get(name);
        ResolvedSpec spec = withKernel(entry.spec(), kernel);
        VmEntry changed = entry.first() == null
                ? entry.with(spec)
                : entry.with(withKernel(entry.first(), kernel)).restoredAs(spec);
        // A failover from an earlier snapshot would undo the change.
        List<Op> ops = new ArrayList<>(List.of(Kind.VMS.put(vm, changed.at(null))));
        MemoryEntry.of(picture, spec)
                .filter(memory -> spec.hasSecureBoot() && memory.approved() != null)
                .map(memory -> memory.withApproved(BootVerifier.approvingInitrd(memory.approved(), spec)))
                .ifPresent(memory -> ops.add(Kind.MEMORIES.put(vm, memory)));
        return new Change<>(
                List.of(
                        picture.unchanged(Kind.VMS, vm),
                        picture.unchanged(Kind.PLACEMENTS, vm),
                        picture.unchanged(Kind.BOOKINGS, vm),
                        picture.unchanged(Kind.RESIZES, vm),
                        picture.unchanged(Kind.MEMORIES, vm),
                        picture.unchanged(Kind.KERNELS, name),
                        picture.unchanged(Kind.ROLLOUTS, entry.deployment())),
                ops,
                spec);
    }

    /** Saved memory contains the previous kernel, so the result always boots. */
    private static ResolvedSpec withKernel(ResolvedSpec spec, KernelEntry kernel) {
        return spec.linux() == null
                ? spec
                : spec.booting().withSystem(spec.disks(), spec.linux().withKernel(kernel), spec.workload());
    }

    private static void requireChangeable(Picture picture, VmEntry entry) {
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
        if (picture.goingTo(vm).isPresent()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, cannot + "it is being migrated. Try again when the migration has finished");
        }
        if (picture.find(Kind.RESIZES, vm).isPresent()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    cannot + "its size or devices are being changed. Try again when that has finished");
        }
        if (entry.awaitsHost()
                || picture.find(Kind.ROLLOUTS, entry.deployment())
                        .filter(RolloutEntry::unfinished)
                        .isPresent()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    cannot + "a deploy of " + entry.deployment() + " has not finished. Wait for it, or deploy again");
        }
    }
}
