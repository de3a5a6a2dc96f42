package dev.stardust.vm.spec;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.List;

/**
 * A health check: a command that runs periodically in the guest to test its workload.
 *
 * @param command the program and its arguments; exit code 0 means healthy. Empty until the image's check is filled in, which also replaces each number that is 0
 * @param intervalS seconds between the end of one check and the start of the next
 * @param timeoutS seconds after which a check counts as failed
 * @param retries the number of consecutive failures that makes the VM unhealthy
 * @param startPeriodS seconds for which failures do not count, unless a check has passed; null for none
 * @param restart false if the restart policy does not apply to an unhealthy VM, otherwise null
 */
public record HealthCheck(
        List<String> command,
        int intervalS,
        int timeoutS,
        int retries,
        @JsonInclude(JsonInclude.Include.NON_NULL) Integer startPeriodS,
        @JsonInclude(JsonInclude.Include.NON_NULL) Boolean restart) {
    /** The program of port and heartbeat checks: the guest agent itself. */
    public static final String BUILT_IN = "/proc/self/exe";

    public HealthCheck {
        command = List.copyOf(command);
    }

    /** Creates a check without a start period. */
    public HealthCheck(List<String> command, int intervalS, int timeoutS, int retries) {
        this(command, intervalS, timeoutS, retries, null, null);
    }

    /** Returns the start period in seconds. */
    public int graceS() {
        return startPeriodS == null ? 0 : startPeriodS;
    }
}
