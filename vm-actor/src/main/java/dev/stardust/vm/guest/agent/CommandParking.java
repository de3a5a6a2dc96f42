package dev.stardust.vm.guest.agent;

import java.util.List;
import java.util.concurrent.CompletionStage;

/**
 * Parks commands in the guest agent, where they outlast the connection, and resumes them on a later one. Parking takes
 * two steps: {@link #suspend}, and then {@link #park}. See "Parked streams" in docs/internals/formats-agent.md.
 */
public final class CommandParking {
    /** The longest key that the agent accepts. */
    public static final int MAX_KEY_BYTES = 200;

    private static final int LIST_PARKED = 17;

    private CommandParking() {}

    /**
     * Output of a command that no client has read yet.
     *
     * @param errors whether it is from standard error
     */
    public record Unread(byte[] bytes, boolean errors) {}

    /** Returns whether the agent can park commands. An older one cannot. */
    public static boolean isSupported(GuestAgent agent) {
        return agent.parks();
    }

    /**
     * Stops a command's output. The stage completes after the last output has been delivered, and fails if the command
     * exits first.
     *
     * @param key identifies the command for {@link #resume}
     */
    public static CompletionStage<Execution> suspend(Execution command, byte[] key) {
        return command.suspend(keyed(key).payload());
    }

    /** Like {@link #suspend}, for a command that has exited before its client has read the exit status. */
    public static CompletionStage<Execution> suspendExited(GuestAgent agent, ExitStatus status, byte[] key) {
        return Execution.exited(agent.connection(), status.addTo(keyed(key)).payload());
    }

    /**
     * Parks a suspended command. The caller must not use the command afterwards. The stage completes when the agent
     * has confirmed it.
     *
     * @param unread all output that was not acknowledged, which the agent delivers again after {@link #resume}
     */
    public static CompletionStage<Void> park(Execution suspended, List<Unread> unread) {
        return suspended.park(unread);
    }

    /** Returns the keys of the parked commands. */
    public static CompletionStage<List<byte[]>> list(GuestAgent agent) {
        return agent.ask(LIST_PARKED, new AgentFields()).thenApply(fields -> fields.stream()
                .filter(field -> field.tag() == AgentFields.BYTES && field.bytes().length <= MAX_KEY_BYTES)
                .map(AgentFields.Field::bytes)
                .toList());
    }

    /** Continues a parked command, starting with its unread output. */
    public static CompletionStage<Execution> resume(GuestAgent agent, byte[] key, OutputListener listener) {
        return Execution.resume(agent.connection(), keyed(key).payload(), listener);
    }

    private static AgentFields keyed(byte[] key) {
        return new AgentFields().add(AgentFields.BYTES, key);
    }
}
