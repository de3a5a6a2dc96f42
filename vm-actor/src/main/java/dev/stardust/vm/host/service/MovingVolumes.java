package dev.stardust.vm.host.service;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StateCache;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Runs the hooks of migrating VMs on one host. */
public record MovingVolumes(String self, StateCache stateCache, LocalVmHost host) {
    private VmHook.Move move(VmRecord vm) {
        return new VmHook.Move(vm, self, stateCache);
    }

    /** Returns the JSON that describes a VM and its volumes to the target host. */
    public CompletionStage<String> offered(ResolvedSpec vm) {
        ObjectNode offer = (ObjectNode) Json.tree(vm);
        return host.hooks().outgoing(vm, offer).thenApply(done -> offer.toString());
    }

    /** Creates the volumes of an incoming VM from the offer. */
    public CompletionStage<?> arrives(VmRecord vm, String offer) {
        return host.hooks().incoming(move(vm), offer);
    }

    /** Prepares for the pause of the last round. */
    public CompletionStage<?> handsOver(String vm, String target) {
        return host.hooks().handOver(vm, target);
    }

    /** Prepares an incoming VM to resume, once its migration is committed. */
    public CompletionStage<?> arrived(VmRecord vm) {
        return host.hooks().arrived(move(vm));
    }

    /** Resumes volume replication for a VM that continues on this host, possibly with a later epoch. */
    public CompletionStage<?> stays(VmRecord vm) {
        return host.hooks().moved(move(vm), true);
    }

    /**
     * Deletes the local copies of a VM's volumes that another host now owns. Call it before the VM's local copy is
     * deleted.
     */
    public CompletionStage<?> leaves(String vm) {
        return host.find(vm)
                .thenCompose(record -> record.isEmpty()
                        ? CompletableFuture.completedStage(null)
                        : host.hooks().moved(move(record.get()), false).thenApply(done -> null));
    }
}
