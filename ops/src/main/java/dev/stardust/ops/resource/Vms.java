package dev.stardust.ops.resource;

import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import com.fasterxml.jackson.databind.JsonNode;
import java.util.List;
import java.util.Map;

/** VMs, wherever in the cluster they are. */
public final class Vms {
    public static final Operation<Void, Vm[]> LIST = Operation.get("/vms", Vm[].class, "The VMs.");
    public static final Operation<JsonNode, Deployments.Plan> RUN = Operation.post(
                    "/vms",
                    JsonNode.class,
                    Deployments.Plan.class,
                    "Starts one VM: fields as of a VM in a deployment file, 'host', and 'remove' for one that goes when it has ended.")
            .asJob();
    public static final Operation<Void, Details> GET =
            Operation.get("/vms/{vm}", Details.class, "One VM, with what it is made of.");
    public static final Operation<Void, Named> REMOVE = Operation.delete(
                    "/vms/{vm}",
                    Named.class,
                    "Removes a VM; with ?force=true one that runs, or whose host is dead, too.")
            .withFlag("force");
    public static final Operation<Void, Device[]> DEVICES =
            Operation.get("/vms/{vm}/devices", Device[].class, "Faults and figures of the devices of a VM that runs.");
    public static final Operation<Void, Named> START = act("start", "Starts a VM that is at rest.");
    public static final Operation<Void, Named> STOP = act("stop", "Ends a VM at once.");
    public static final Operation<Void, Named> SHUT_DOWN = act(
                    "shut-down",
                    "Asks the agent in the guest to shut it down; its command may take ?time=SECONDS to end.")
            .withParameter(Vms.TIME, int.class);
    public static final Operation<Void, Named> POWER_BUTTON = act("power-button", "Asks the guest to shut down.");
    public static final Operation<Balloon, Ballooned> BALLOON = Operation.post(
            "/vms/{vm}/balloon", Balloon.class, Ballooned.class, "Asks the guest to give so much memory up in all.");
    public static final Operation<Migrate, Migration> MIGRATE = Operation.post(
                    "/vms/{vm}/migrate", Migrate.class, Migration.class, "Moves a VM to another host while it runs.")
            .asJob();

    public static final Operation<Void, Named> CANCEL_MIGRATION = Operation.delete(
            "/vms/{vm}/migrate", Named.class, "Calls a migration off; answers once the VM is known to stay.");

    /** A word of {@link #SHUT_DOWN}. */
    public static final String TIME = "time";

    private Vms() {}

    private static Operation<Void, Named> act(String verb, String summary) {
        return Operation.post("/vms/{vm}/" + verb, Void.class, Named.class, summary);
    }

    /**
     * A VM.
     *
     * @param uptimeMs since when it is in its state, as its host tells; missing if that tells nothing
     * @param worker id of the process that holds it
     * @param hypervisor what runs it, like {@code qemu/tcg}
     * @param ready whether the agent in its guest answers
     * @param health what its health check says, or empty
     * @param exitCode what the command returned that it is there for
     * @param reason why it is in its state, or empty
     * @param epoch counts its places
     * @param labels what its owner notes of it; missing if that is nothing
     * @param restart its policy; missing for never
     * @param restarts how often in a row that has started it; likewise
     */
    public record Vm(
            String name,
            Long uptimeMs,
            String worker,
            Long workerPid,
            String hypervisor,
            Boolean ready,
            String health,
            Integer exitCode,
            String state,
            String reason,
            String host,
            String hostId,
            long epoch,
            int memoryMib,
            String deployment,
            Map<String, String> labels,
            String restart,
            Integer restarts) {
        /** One without a restart policy. */
        public Vm(
                String name,
                Long uptimeMs,
                String worker,
                Long workerPid,
                String hypervisor,
                Boolean ready,
                String health,
                Integer exitCode,
                String state,
                String reason,
                String host,
                String hostId,
                long epoch,
                int memoryMib,
                String deployment,
                Map<String, String> labels) {
            this(
                    name,
                    uptimeMs,
                    worker,
                    workerPid,
                    hypervisor,
                    ready,
                    health,
                    exitCode,
                    state,
                    reason,
                    host,
                    hostId,
                    epoch,
                    memoryMib,
                    deployment,
                    labels,
                    null,
                    null);
        }
    }

    /**
     * A VM and what it is made of, in one object.
     *
     * @param remove true if it is removed once it has ended; else missing
     * @param id tells the VM from earlier VMs of its name; missing if an older version created the VM
     * @param revision the revision of its deployment that it runs; missing without a deployment, or if that is unknown
     * @param upToDate whether it runs the revision that its deployment wants; missing without a deployment
     * @param outdated the fields in which it differs from the revision that it boots next; missing if there are none
     */
    public record Details(
            @JsonUnwrapped Vm vm,
            @JsonUnwrapped Made made,
            Boolean remove,
            String id,
            Integer revision,
            Boolean upToDate,
            List<String> outdated) {
        /** Details without an id or a revision. */
        public Details(Vm vm, Made made, Boolean remove) {
            this(vm, made, remove, null, null, null, null);
        }

        /** Of one that stays. */
        public Details(Vm vm, Made made) {
            this(vm, made, null);
        }
    }

    /**
     * What a VM is made of.
     *
     * @param command what runs in it, if it is there for a command
     * @param tty whether that has a terminal
     * @param stdin whether it is given input
     * @param stopTimeoutS how long it may take to end when the VM is stopped
     * @param base the base that it started from, or empty
     * @param ports those of its host that lead to its guest
     */
    public record Made(
            String kernel,
            String initrd,
            String args,
            String command,
            Boolean tty,
            Boolean stdin,
            Integer stopTimeoutS,
            int cpus,
            String cpu,
            String base,
            List<Disk> disks,
            List<Mount> volumes,
            List<Port> ports) {}

    /**
     * A port of a VM's host that leads to one of its guest.
     *
     * @param address where on the host
     * @param protocol tcp or udp
     */
    public record Port(String address, int hostPort, int guestPort, String protocol) {}

    /**
     * A disk of a VM.
     *
     * @param image name of the image that it began as, if there still is one
     */
    public record Disk(String image, String manifest, boolean readOnly) {}

    /**
     * A volume of a VM, or a folder of its host, and where its guest has it.
     *
     * @param name the volume's, or null
     * @param folder the host's, or null
     */
    public record Mount(String name, String folder, String path, boolean readOnly) {}

    /**
     * A device as of one moment.
     *
     * @param stopped whether it does nothing until its driver resets it
     * @param faults how often its driver broke the rules
     */
    public record Device(String name, boolean stopped, long faults, String lastFault, Metrics metrics) {}

    /** What it counted, by name. */
    public record Metrics(Map<String, Long> counters, Map<String, Long> gauges, JsonNode latencies) {}

    /**
     * How much memory a guest is to give up.
     *
     * @param target as people write it, for example 64MiB
     */
    public record Balloon(@Needed String target) {}

    /** How much it is asked for. */
    public record Ballooned(String name, long targetMib) {}

    /**
     * Where a VM is to go.
     *
     * @param to name or id of the host
     * @param maxDowntimeMs how long the guest may stand still; missing for what its host allows
     * @param timeoutS missing for ten minutes
     * @param mibPerSecond missing for no limit
     */
    public record Migrate(@Needed String to, Integer maxDowntimeMs, Integer timeoutS, Integer mibPerSecond) {
        /** On the usual terms. */
        public Migrate(String to) {
            this(to, null, null, null);
        }
    }

    /**
     * How far a round of a migration is.
     *
     * @param percent of its pages and disk blocks
     * @param leftMs how much longer it takes at its pace so far
     */
    public record Going(int round, int percent, long leftMs) {}

    /**
     * How far a migration is.
     *
     * @param pausedUs how long the guest stood still
     * @param bytes that were sent
     * @param estimateMs how long the guest would stand still for what its last round has left
     * @param slowedPercent by how much its guest is slowed because it writes faster than it is sent
     * @param going the round that is being sent, if it lasts
     */
    public record Migration(
            String vm,
            String to,
            String phase,
            long totalMs,
            long pausedUs,
            List<Round> rounds,
            long bytes,
            long estimateMs,
            int slowedPercent,
            Going going) {
        /** One between two rounds. */
        public Migration(
                String vm,
                String to,
                String phase,
                long totalMs,
                long pausedUs,
                List<Round> rounds,
                long bytes,
                long estimateMs,
                int slowedPercent) {
            this(vm, to, phase, totalMs, pausedUs, rounds, bytes, estimateMs, slowedPercent, null);
        }

        /** One whose guest is not slowed. */
        public Migration(
                String vm,
                String to,
                String phase,
                long totalMs,
                long pausedUs,
                List<Round> rounds,
                long bytes,
                long estimateMs) {
            this(vm, to, phase, totalMs, pausedUs, rounds, bytes, estimateMs, 0);
        }

        /** One without an estimate. */
        public Migration(
                String vm, String to, String phase, long totalMs, long pausedUs, List<Round> rounds, long bytes) {
            this(vm, to, phase, totalMs, pausedUs, rounds, bytes, 0);
        }
    }

    /**
     * One round over the VM's memory.
     *
     * @param isFinal whether it was the one with the guest paused
     * @param sent pages that were sent; the others were zero, of a base, equal to others there, or unchanged
     */
    public record Round(
            int round,
            @JsonProperty("final") boolean isFinal,
            long sent,
            long bytes,
            long zero,
            long base,
            long same,
            long unchanged,
            long diskBlocks,
            long ms) {}
}
