package dev.stardust.migration.core;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.vm.state.Kind;
import java.util.Locale;

/**
 * The cluster state record {@code migrations/VM}: the latest attempt to migrate a VM, and its state. Commit and abort
 * compete for an open record, and exactly one of them applies.
 */
public record MigrationRecord(Attempt attempt, State state) {
    /** The state of an attempt. */
    public enum State {
        OPEN,
        COMMITTED,
        ABORTED
    }

    /** Returns the cluster state key of a VM's record. */
    public static String key(String vm) {
        return Kind.MIGRATIONS.key(vm);
    }

    public String toJson() {
        return RecordJson.object()
                .put("attempt", attempt.id())
                .put("source", attempt.source())
                .put("target", attempt.target())
                .put("epoch", attempt.epoch())
                .put("state", state.name().toLowerCase(Locale.ROOT))
                .toString();
    }

    /**
     * Parses a stored record.
     *
     * @throws IllegalArgumentException if the text is not a valid record; the message names the field
     */
    public static MigrationRecord parse(String vm, String json) {
        JsonNode node = RecordJson.parse(key(vm), json);
        String state = RecordJson.text(key(vm), node, "state");
        for (State known : State.values()) {
            if (known.name().toLowerCase(Locale.ROOT).equals(state)) {
                return new MigrationRecord(
                        new Attempt(
                                RecordJson.text(key(vm), node, "attempt"),
                                vm,
                                RecordJson.text(key(vm), node, "source"),
                                RecordJson.text(key(vm), node, "target"),
                                RecordJson.number(key(vm), node, "epoch")),
                        known);
            }
        }
        throw new IllegalArgumentException(key(vm) + ": unknown state \"" + state + "\"");
    }
}
