package dev.stardust.vm.worker.client;

import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.worker.protocol.CreateMachine;
import java.util.Set;

/**
 * The parts of a dedicated worker's sandbox that are fixed when its process starts. A spare worker serves only a VM of
 * its own kind.
 *
 * @param qemu the QEMU accelerator, or null for Stardust's own VMM and for containers
 * @param userNetwork whether QEMU may open TCP connections
 * @param ports the TCP ports that QEMU may listen on
 * @param fenced whether the worker is killed when its host's lease expires
 */
public record SpareKind(Accelerator qemu, boolean userNetwork, Set<Integer> ports, boolean fenced) {
    public SpareKind {
        userNetwork &= qemu != null;
        ports = userNetwork ? Set.copyOf(ports) : Set.of();
    }

    static SpareKind of(CreateMachine vm, boolean fenced) {
        WorkerAccess access = WorkerAccess.of(vm);
        return new SpareKind(vm.qemu(), access.userNetwork(), access.ports(), fenced);
    }
}
