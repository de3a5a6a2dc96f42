package dev.stardust.vm.machine;

import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StoredState;
import dev.stardust.vm.worker.client.Workers;
import java.io.IOException;

/**
 * Keeps the machine state of untrusted bundles away from unconfined processes. A hypervisor checks a saved state less
 * strictly than a guest's requests.
 */
public final class UntrustedStates {
    private UntrustedStates() {}

    /** Throws {@link StateRefusedException} if no new worker of this host may load the state of that VM. */
    public static void requireLoadable(ResolvedSpec vm, Workers workers) {
        if (StoredState.isUntrusted(vm.state())) {
            workers.whyUnconfined().ifPresent(why -> {
                throw new StateRefusedException(new IOException("the machine state of VM " + vm.name()
                        + " comes from a bundle without a trusted signer, and the host cannot confine it, because "
                        + why
                        + ". Use another host, or a bundle that a key in the node's trusted-signers file has signed"));
            });
        }
    }
}
