package dev.stardust.vm.guest.agent;

import java.io.IOException;
import java.util.List;

/**
 * The state of a guest's main command.
 *
 * @param state whether it has not started, is running or has exited
 * @param pid its pid in the guest, 0 if it never started
 * @param exit its exit status, null until it has exited
 */
public record WorkloadStatus(State state, long pid, ExitStatus exit) {
    public enum State {
        /** The command has not been started since the guest booted. */
        NONE,
        /** The command is running. */
        RUNNING,
        /** The command has exited, and its output has been read. */
        EXITED
    }

    static WorkloadStatus of(List<AgentFields.Field> fields) throws IOException {
        String name = AgentFields.text(fields, AgentFields.NAME);
        return switch (name) {
            case "none" -> new WorkloadStatus(State.NONE, 0, null);
            case "running" -> new WorkloadStatus(State.RUNNING, AgentFields.number(fields, AgentFields.PID), null);
            case "exited" ->
                new WorkloadStatus(State.EXITED, AgentFields.number(fields, AgentFields.PID), ExitStatus.of(fields));
            default -> throw new IOException("the guest agent reported an unknown workload state: " + name);
        };
    }
}
