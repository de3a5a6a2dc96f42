package dev.stardust.vm.host;

import com.fasterxml.jackson.annotation.JsonInclude;

/**
 * How a VM's latest run began and ended, which tells a crash from a requested stop.
 *
 * @param beganMs when the run began, or when this node took the VM over; in milliseconds since 1970
 * @param stop the kind of stop that was requested since then; null if none was
 * @param after the crash after which the restart policy began this run; null for any other run
 * @param totalRestarts the automatic restarts since this node took the VM over
 */
@JsonInclude(JsonInclude.Include.NON_NULL)
public record RunView(long beganMs, StopCause.Kind stop, Crash after, long totalRestarts) {
    /**
     * The end of a run that nobody stopped.
     *
     * @param exitCode null unless the main command has exited
     */
    @JsonInclude(JsonInclude.Include.NON_NULL)
    public record Crash(String reason, long ranMs, Integer exitCode) {}
}
