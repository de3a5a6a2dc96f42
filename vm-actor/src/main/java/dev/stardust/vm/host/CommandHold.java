package dev.stardust.vm.host;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.state.ResolvedSpec;

/**
 * Marks a start whose main command waits until the VM is released.
 *
 * @param earlierExitCode the exit code before that start, or null. A VM that is stopped while held reports it again
 */
public record CommandHold(Integer earlierExitCode) {
    /** Whether the guest agent starts a main command for the VM. */
    public static boolean appliesTo(ResolvedSpec vm) {
        return vm.linux() != null
                && vm.workload() != null
                && !vm.workload().command().isEmpty();
    }

    /**
     * Fails unless the VM's command can be held.
     *
     * @param resumes whether the VM starts from a base or a snapshot
     */
    public static void requirePossible(ResolvedSpec vm, boolean resumes) {
        if (resumes || !appliesTo(vm)) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot hold the command of VM " + vm.name() + ": "
                            + (resumes
                                    ? "it starts from a base or a snapshot, in which the command may be running already"
                                    : vm.linux() == null ? "it has no guest agent" : "it has no main command")
                            + ". Start it without 'hold'");
        }
    }
}
