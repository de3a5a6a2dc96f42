package dev.stardust.ops.resource;

import java.util.List;
import java.util.Map;

/** What the cluster does by itself, and tells of that. */
public final class Upkeep {
    public static final Operation<Void, Events> EVENTS = Operation.get(
            "/events",
            Events.class,
            "The latest events of each living host; ?name= those of one VM, deployment or host, ?after=CURSOR those since, and of 'all' the oldest.");
    public static final Operation<Void, Explanation> EXPLAIN =
            Operation.get("/vms/{vm}/explanation", Explanation.class, "Why a VM is where it is, or why it waits.");
    public static final Operation<Void, Balance> BALANCE = Operation.get(
            "/rebalance",
            Balance.class,
            "The moves that would balance the cluster; with ?force=true also those that break connections.");
    public static final Operation<Void, Balance> REBALANCE = Operation.post(
                    "/rebalance", Void.class, Balance.class, "Makes those moves, one after the other.")
            .withFlag("force")
            .asJob();
    public static final Operation<Void, Freed> PRUNE = Operation.post(
                    "/prune",
                    Void.class,
                    Freed.class,
                    "Gives back the space of chunks that nothing needs; ?boots=true forgets the saved boots first.")
            .withFlag("boots")
            .asJob();
    public static final Operation<Void, Setting[]> SETTINGS =
            Operation.get("/settings", Setting[].class, "The settings of the cluster.");
    public static final Operation<Value, Setting> SET =
            Operation.post("/settings/{setting}", Value.class, Setting.class, "Sets one.");
    public static final Operation<Labels, Labels> LABEL = Operation.post(
            "/nodes/{host}/labels",
            Labels.class,
            Labels.class,
            "Gives a host labels, and takes those without a text away; answers with all that it has.");

    private Upkeep() {}

    /**
     * Events, the oldest first.
     *
     * @param cursor what to ask after next
     * @param more whether there are more already
     * @param silent hosts whose events are missing
     */
    public record Events(List<Event> events, String cursor, boolean more, List<String> silent) {}

    /**
     * One.
     *
     * @param time as of ISO 8601, by the clock of its host
     * @param kind {@code vm}, {@code deployment}, {@code host}, {@code cluster} or {@code request}
     * @param by who asked: the user that the client names, and its address; or empty
     * @param vmId the id of the VM that the event is about; missing if unknown
     * @param earlierVm true if the event is about a removed VM whose name another VM has now; else missing
     */
    public record Event(
            String time,
            String host,
            String kind,
            String name,
            String text,
            String by,
            String vmId,
            Boolean earlierVm) {
        /** An event without a VM id. */
        public Event(String time, String host, String kind, String name, String text, String by) {
            this(time, host, kind, name, text, by, null, null);
        }
    }

    /**
     * Of a VM, in words.
     *
     * @param where why it is on its host
     * @param death what becomes of it when that dies
     * @param hosts whether each of the others could take it
     */
    public record Explanation(
            String name,
            String state,
            String host,
            String where,
            String restart,
            String death,
            String balance,
            Map<String, String> hosts) {}

    /**
     * Moves.
     *
     * @param automatic whether the cluster makes them by itself
     * @param staying why other VMs of hosts that should give some away do not move
     */
    public record Balance(boolean automatic, List<Shift> moves, Map<String, String> staying) {}

    /**
     * One.
     *
     * @param bytes about how many are the VM's own
     * @param failure why it was not made; missing if it was, or is only planned
     */
    public record Shift(String name, String from, String to, long bytes, String why, String failure) {}

    /** Bytes, by the names of hosts. */
    public record Freed(Map<String, Long> bytes) {}

    /**
     * A setting.
     *
     * @param warning what whoever has just set it has to know, or missing
     */
    public record Setting(String name, String value, String warning) {
        /** One without a warning. */
        public Setting(String name, String value) {
            this(name, value, null);
        }
    }

    /** What it is to be. */
    public record Value(@Needed String value) {}

    /** Of a host. */
    public record Labels(Map<String, String> labels) {}
}
