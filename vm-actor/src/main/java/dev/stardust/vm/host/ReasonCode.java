package dev.stardust.vm.host;

import com.fasterxml.jackson.annotation.JsonCreator;
import dev.stardust.hypervisor.machine.EndCause;
import java.util.stream.Stream;

/**
 * Why a VM is in its state. Decisions use this code, and users see the reason's text. The names are stored and sent to
 * other nodes.
 */
public enum ReasonCode {
    /** The host has suspended a busy VM until it has memory again. A request for the guest resumes it. */
    WAITING_FOR_MEMORY,
    /** The host has put an idle VM to sleep because it is short of memory. */
    IDLE_UNDER_PRESSURE,
    /** The guest asked for a reboot. */
    GUEST_RESET,
    /** The VM failed only because the last save of its persistent memory failed. */
    SAVE_FAILED,
    /** The restart policy will start the VM again. Only a {@link VmView} has this code. */
    RESTART_PENDING,
    /** The VM is suspended with all other VMs of an idle clone. */
    IDLE_CLONE,
    /** A deploy has stopped the VM so that a job can use its volume. Only a {@link VmView} has this code. */
    YIELDED_TO_JOB,
    /** No decision depends on the reason, or the code is from a newer version. */
    OTHER;

    @JsonCreator
    static ReasonCode named(String name) {
        return Stream.of(values())
                .filter(code -> code.name().equals(name))
                .findFirst()
                .orElse(OTHER);
    }

    public static ReasonCode of(EndCause cause) {
        return cause == EndCause.RESET ? GUEST_RESET : OTHER;
    }
}
