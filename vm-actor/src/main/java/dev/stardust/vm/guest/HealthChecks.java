package dev.stardust.vm.guest;

import dev.stardust.vm.guest.agent.ExitStatus;
import dev.stardust.vm.guest.agent.GuestCommand;
import dev.stardust.vm.spec.HealthCheck;
import dev.stardust.vm.spec.Workload;
import java.util.List;

/** Builds the command of a guest's health check, and interprets its result. */
final class HealthChecks {
    private HealthChecks() {}

    /** Returns null if the check has passed. */
    static String failureOf(Workload workload, ExitStatus status, DiscardedOutput output) {
        List<String> command = workload.health().command();
        if (status.code() == 0) {
            return null;
        }
        return command.get(0).equals(HealthCheck.BUILT_IN)
                ? "nothing listens on port " + command.get(command.size() - 1)
                : "exit code " + status.code() + (output.end().isEmpty() ? "" : ": " + output.end());
    }

    /**
     * A check runs like the workload. The built-in probes run as root, because another user may not start the agent.
     */
    static GuestCommand command(Workload workload) {
        List<String> command = workload.health().command();
        return command.get(0).equals(HealthCheck.BUILT_IN)
                ? GuestCommand.of(command.toArray(String[]::new))
                : new GuestCommand(command, workload.variables(), workload.folder(), workload.user(), null, false);
    }
}
