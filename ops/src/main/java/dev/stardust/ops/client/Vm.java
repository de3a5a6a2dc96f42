package dev.stardust.ops.client;

import com.fasterxml.jackson.annotation.JsonEnumDefaultValue;
import java.util.Map;

/**
 * The state of a VM at the time of a request.
 *
 * @param reason why the VM is in this state, or empty
 * @param host the name of its host
 * @param ready whether its guest agent responds
 * @param health "starting", "healthy" or "unhealthy"; empty without a health check
 * @param exitCode the exit code of its main command, or null if that is unknown
 * @param deployment the name of its deployment, or empty
 */
public record Vm(
        String name,
        State state,
        String reason,
        String host,
        int memoryMib,
        boolean ready,
        String health,
        Integer exitCode,
        String deployment,
        Map<String, String> labels) {
    public Vm {
        health = health == null ? "" : health;
        labels = labels == null ? Map.of() : Map.copyOf(labels);
    }

    /** Ends a wait that a stopped VM cannot satisfy. */
    Vm requireNotStopped() {
        if (state.isStopped()) {
            throw new StardustException(
                    StardustException.Code.CONFLICT,
                    "VM " + name + " is not running (" + reason + "): see 'stardust logs " + name + "'");
        }
        return this;
    }

    /** The lifecycle states of a VM. */
    public enum State {
        STARTING,
        RUNNING,
        /** The VM is migrating from its host. */
        OUTGOING,
        /** The VM is migrating to its host. */
        INCOMING,
        STOPPING,
        /** The VM was stopped, or its main command exited. */
        STOPPED,
        /** The guest powered off. */
        ENDED,
        FAILED,
        /** The VM's host is dead. */
        LOST,
        /** The VM's host does not respond, or reports a state that this client does not know. */
        @JsonEnumDefaultValue
        UNKNOWN;

        /** Returns whether this is {@link #STOPPED}, {@link #ENDED} or {@link #FAILED}. */
        public boolean isStopped() {
            return this == STOPPED || this == ENDED || this == FAILED;
        }
    }
}
