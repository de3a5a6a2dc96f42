package dev.stardust.vm.worker;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.background.Background;
import dev.stardust.hypervisor.machine.MachineLayout;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * The worker operations that change a running machine. Each returns a {@link Status}.
 *
 * <p>Internal: not part of the supported API.
 */
public final class HotplugOps {
    /** Applies a {@link Change}. */
    public static final String CHANGE = "hotplugChange";

    /** Waits for a change in progress. */
    public static final String STATUS = "hotplugStatus";

    /** Notifies the guest that the disk with the argument {@code serial} has grown. */
    public static final String DISK_GREW = "hotplugDiskGrew";

    private HotplugOps() {}

    /**
     * The hardware after a change. At most one vCPU or slot may differ, so that the change either happens or does not.
     */
    public record Change(List<DiskFiles> disks, Devices devices, MachineLayout layout, long timeoutMs) {}

    /**
     * The hardware that a machine has.
     *
     * @param disks the serial numbers of its open disks, in order
     * @param pluggedMib the memory that the guest has plugged on each NUMA node
     */
    public record Status(MachineLayout layout, List<String> disks, List<Integer> pluggedMib, int balloonMib) {}

    static Map<String, WorkerOp> all() {
        return Map.of(
                CHANGE,
                        (args, vm, events) ->
                                run(vm, () -> vm.changer().apply(vm, WorkerCodec.fromTree(args, Change.class), events)),
                STATUS, (args, vm, events) -> run(vm, () -> {}),
                DISK_GREW,
                        (args, vm, events) -> run(vm, () -> vm.changer()
                                .machine()
                                .get()
                                .diskGrew(args.path("serial").asText())));
    }

    private static CompletionStage<JsonNode> run(HostedMachine vm, Runnable step) {
        if (vm.spec().layout() == null) {
            throw new WorkerException(WorkerException.Code.CONFLICT, "VM " + vm.name() + " has no hotplug");
        }
        return CompletableFuture.supplyAsync(
                () -> {
                    synchronized (vm.changer()) {
                        step.run();
                        return WorkerCodec.toTree(vm.changer().status(vm));
                    }
                },
                Background.shared().executor("hotplug"));
    }
}
