package dev.stardust.vm.worker.protocol;

import dev.stardust.hypervisor.machine.EndCause;
import dev.stardust.hypervisor.machine.MachineStatus;

/**
 * The state of a machine, as last reported by its worker.
 *
 * @param tag the text that the node last attached to it
 * @param reason why it is in that phase, may be empty
 */
public record MachineInfo(String vm, long epoch, String tag, MachineStatus.Phase phase, String reason) {
    /** Returns why the machine has ended or failed. */
    public EndCause cause() {
        return EndCause.decode(reason);
    }
}
