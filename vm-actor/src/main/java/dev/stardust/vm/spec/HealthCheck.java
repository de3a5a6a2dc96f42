package dev.stardust.vm.spec;

import java.util.List;

/**
 * A health check: a command that runs periodically in the guest to test its workload.
 *
 * @param command the program and its arguments; exit code 0 means healthy
 * @param intervalS seconds between the end of one check and the start of the next
 * @param timeoutS seconds after which a check counts as failed
 * @param retries the number of consecutive failures that makes the VM unhealthy
 */
public record HealthCheck(List<String> command, int intervalS, int timeoutS, int retries) {
    /** The program of port and heartbeat checks: the guest agent itself. */
    public static final String BUILT_IN = "/proc/self/exe";

    public HealthCheck {
        command = List.copyOf(command);
    }
}
