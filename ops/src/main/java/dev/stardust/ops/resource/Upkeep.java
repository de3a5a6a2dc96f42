package dev.stardust.ops.resource;

import java.util.List;
import java.util.Map;

/**
 * The API operations for cluster maintenance: events, placement explanations, rebalancing, garbage collection, settings
 * and host labels.
 */
public final class Upkeep {
    public static final Operation<Void, Events> EVENTS = Operation.get(
                    "/events",
                    Events.class,
                    "Return the latest events of all live hosts. Use ?name= to select one VM, deployment or"
                            + " host, ?after=CURSOR for newer events, and ?after=all to start at the oldest.")
            .withParameter("name", String.class)
            .withParameter("after", String.class)
            .forViewers();
    public static final Operation<Void, EventStream> EVENT_STREAM = Operation.get(
                    "/events/stream",
                    EventStream.class,
                    "Follow new events as server-sent events. The header Last-Event-ID or ?after=CURSOR resumes a"
                            + " stream, ?after=all starts at the oldest event, and ?name= selects one object.")
            .withParameter("name", String.class)
            .withParameter("after", String.class)
            .forViewers();
    public static final Operation<Void, Explanation> EXPLAIN = Operation.get(
                    "/vms/{vm}/explanation",
                    Explanation.class,
                    "Explain why a VM is on its host, or why it is waiting.")
            .forViewers();
    public static final Operation<Void, Balance> BALANCE = Operation.get(
                    "/rebalance",
                    Balance.class,
                    "List the migrations that would balance the cluster. With ?force=true, include those that"
                            + " break network connections. With ?allow-restart=true, include restarts of containers.")
            .withQuorum()
            .withFlag("force")
            .withFlag("allow-restart")
            .forViewers();
    public static final Operation<Void, Balance> REBALANCE = Operation.post(
                    "/rebalance",
                    Void.class,
                    Balance.class,
                    "Rebalance the cluster by running the migrations of GET /rebalance, one at a time.")
            .withFlag("force")
            .withFlag("allow-restart")
            .asJob()
            .withoutGcHold();
    public static final Operation<Void, Freed> PRUNE = Operation.post(
                    "/prune",
                    Void.class,
                    Freed.class,
                    "Run garbage collection to free the space of unused chunks. With ?boots=true, delete all"
                            + " cached boots first.")
            .withFlag("boots")
            .asJob()
            .withoutGcHold();
    public static final Operation<Void, Check> CHECK = Operation.post(
                    "/cluster/check",
                    Void.class,
                    Check.class,
                    "Read all chunks on all live hosts, restore damaged and missing copies, remove surplus copies, and list what is lost.")
            .asJob()
            .withoutGcHold();

    public static final Operation<Void, Setting[]> SETTINGS = Operation.get(
                    "/settings", Setting[].class, "List the cluster settings.")
            .forViewers();
    public static final Operation<Value, Setting> SET =
            Operation.post("/settings/{setting}", Value.class, Setting.class, "Change a cluster setting.");
    public static final Operation<Labels, Labels> LABEL = Operation.post(
            "/nodes/{host}/labels",
            Labels.class,
            Labels.class,
            "Set labels on a host and return all its labels. An empty value removes a label.");

    private Upkeep() {}

    /**
     * A page of cluster events, oldest first.
     *
     * @param cursor the value of {@code after} for the next request
     * @param more whether more events are available now
     * @param silent the hosts whose events could not be fetched
     */
    public record Events(List<Event> events, String cursor, boolean more, List<String> silent) {}

    /**
     * One entry in a host's event log.
     *
     * @param time in ISO 8601 format, by the clock of that host
     * @param by the user name that the client sent, and the client's address; or empty
     * @param vmId the id of the VM that the event is about; missing if unknown
     * @param earlierVm true if the event is about a removed VM whose name another VM has now; else missing
     */
    public record Event(
            String time,
            String host,
            @OneOf({"vm", "deployment", "volume", "snapshot", "ingress", "host", "cluster", "request"}) String kind,
            String name,
            String text,
            String by,
            String vmId,
            Boolean earlierVm) {}

    /**
     * A readable explanation of a VM's placement and of its restart, failover and rebalancing behaviour.
     *
     * @param where why the VM is on its host
     * @param death what happens to the VM if its host dies
     * @param hosts whether each other host could run the VM
     * @param remedy what to do about a host that is down; else missing
     */
    public record Explanation(
            String name,
            String state,
            String host,
            String where,
            String restart,
            String death,
            String balance,
            Map<String, String> hosts,
            String remedy) {}

    /**
     * The migrations that rebalance the cluster, either planned or done.
     *
     * @param automatic whether automatic rebalancing is enabled
     * @param staying why each other VM stays on its host
     * @param moving the target host of each VM that was already moving; missing on nodes before 0.4
     * @param summary the outcome in words, with the reason why no further VM moves; missing on nodes of 0.4
     */
    public record Balance(
            boolean automatic,
            List<Shift> moves,
            Map<String, String> staying,
            Map<String, String> moving,
            String summary) {}

    /**
     * One migration of a rebalancing plan.
     *
     * @param bytes the estimated size of the data that the VM shares with no other VM
     * @param failure why the migration failed; missing if it succeeded or is only planned
     * @param restarts the containers that the move restarts; missing if there are none
     * @param surge true if extra replicas serve during the restart; else missing
     */
    public record Shift(
            String name,
            String from,
            String to,
            long bytes,
            String why,
            String failure,
            List<String> restarts,
            Boolean surge) {}

    /**
     * The result of a garbage collection.
     *
     * @param bytes the freed bytes, by host name or bucket URL
     * @param warnings why deleted data still takes space
     */
    public record Freed(Map<String, Long> bytes, List<String> warnings) {
        public Freed {
            warnings = warnings == null ? List.of() : warnings;
        }
    }

    /**
     * The result of a check of the chunk store.
     *
     * @param hosts the result of each host, including those that could not be checked
     * @param lost the objects with a chunk that no live host and no bucket has, such as "image debian"
     * @param affectedVms the VMs whose disks, volumes or saved state are among them
     */
    public record Check(List<HostCheck> hosts, List<String> lost, List<String> affectedVms) {}

    /**
     * One host's part of a check.
     *
     * @param damaged the number of its chunks that were damaged
     * @param restored the number of damaged or missing copies that it has fetched
     * @param surplusBytes the size of the surplus copies that it has removed
     * @param lostChunks the number of lost chunks of this host's shards and local disks
     * @param lost up to 500 objects with lost chunks
     * @param problem why the check is incomplete, or empty
     * @param mismatches the replicated volumes and disks of this host whose copies differ without a majority, one text each
     */
    public record HostCheck(
            String host,
            long readBytes,
            long damaged,
            long restored,
            long surplusBytes,
            long lostChunks,
            List<String> lost,
            String problem,
            List<String> mismatches) {
        public HostCheck {
            mismatches = mismatches == null ? List.of() : mismatches;
        }

        /** Creates a result without mismatches. */
        public HostCheck(
                String host,
                long readBytes,
                long damaged,
                long restored,
                long surplusBytes,
                long lostChunks,
                List<String> lost,
                String problem) {
            this(host, readBytes, damaged, restored, surplusBytes, lostChunks, lost, problem, List.of());
        }
    }

    /**
     * A cluster setting and its value.
     *
     * @param warning a warning for the user who has just changed it, or missing
     */
    public record Setting(String name, String value, String warning) {
        /** Creates a setting without a warning. */
        public Setting(String name, String value) {
            this(name, value, null);
        }
    }

    /** The new value of a cluster setting. */
    public record Value(@Needed String value) {}

    /** The labels of a host. */
    public record Labels(Map<String, String> labels) {}
}
