package dev.stardust.ops.resource;

import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.hypervisor.metrics.Latency;
import dev.stardust.vm.host.VmState;
import java.util.List;
import java.util.Map;

/** The API operations for VMs. Any node accepts them for a VM on any host. */
public final class Vms {
    public static final Operation<Void, Vm[]> LIST =
            Operation.get("/vms", Vm[].class, "List all VMs.").forViewers();
    public static final Operation<JsonNode, Deployments.Plan> RUN = Operation.post(
                    "/vms",
                    JsonNode.class,
                    Deployments.Plan.class,
                    "Create and start one VM. The body has the fields of a VM in a deployment file, plus 'host'"
                            + " to choose the host, 'remove' to remove the VM when it exits, 'ttlS' to remove it after that many seconds, and 'hold' to hold its main"
                            + " command until the VM is released.")
            .asJob()
            .forOperators();
    public static final Operation<Void, Details> GET = Operation.get(
                    "/vms/{vm}", Details.class, "Return a VM's state and configuration.")
            .forViewers();
    public static final Operation<Void, Named> REMOVE = Operation.delete(
                    "/vms/{vm}",
                    Named.class,
                    "Remove a VM. A VM that is running or whose host is dead requires ?force=true.")
            .withFlag("force")
            .forOperators();
    public static final Operation<Void, Device[]> DEVICES = Operation.get(
                    "/vms/{vm}/devices", Device[].class, "Return the faults and metrics of a running VM's devices.")
            .forViewers();
    public static final Operation<Void, Named> START = act(
                    "start",
                    "Start a VM that is not running. With ?hold=true, its main command waits until the VM is released.")
            .withFlag(Vms.HOLD)
            .withoutQuorum();
    public static final Operation<Void, Named> RELEASE = act(
                    "release", "Start the main command of a held VM. Does nothing if the command has started.")
            .withoutQuorum();
    public static final Operation<Void, Named> STOP =
            act("stop", "Stop a VM immediately, without a guest shutdown.").withoutQuorum();
    public static final Operation<Void, Named> GRACEFUL_STOP = act(
                    "graceful-stop",
                    "Shut a VM down, and power it off if it takes too long. The main command gets ?time=SECONDS to exit.")
            .withParameter(Vms.TIME, int.class)
            .asJob()
            .withoutQuorum()
            .withoutGcHold();
    public static final Operation<Void, Named> SHUT_DOWN = act(
                    "shut-down",
                    "Shut a VM down through its guest agent, or else its power button. The main command gets ?time=SECONDS to exit.")
            .withParameter(Vms.TIME, int.class)
            .withoutQuorum();
    public static final Operation<Void, Named> POWER_BUTTON = act(
                    "power-button", "Press the VM's power button, which asks the guest to shut down.")
            .withoutQuorum();
    public static final Operation<Void, Named> PAUSE =
            act("pause", "Pause a VM. It keeps its memory, but uses no CPU.").withoutQuorum();
    public static final Operation<Void, Named> UNPAUSE =
            act("unpause", "Resume a paused VM.").withoutQuorum();
    public static final Operation<Void, Named> SLEEP = act(
                    "sleep",
                    "Save a VM to its host's disk and free its memory, until a connection or a command wakes it.")
            .withoutQuorum();
    public static final Operation<Void, Named> WAKE =
            act("wake", "Resume a sleeping VM.").withoutQuorum();
    public static final Operation<Balloon, Ballooned> BALLOON = Operation.post(
                    "/vms/{vm}/balloon",
                    Balloon.class,
                    Ballooned.class,
                    "Set the size of a VM's memory balloon: the total memory that the guest is asked to return"
                            + " to the host.")
            .withoutQuorum()
            .forOperators();
    public static final Operation<Ttl, Expiry> TTL = Operation.post(
                    "/vms/{vm}/ttl", Ttl.class, Expiry.class, "Set a VM's time to live from now, or remove it with 0.")
            .withoutGcHold()
            .forOperators();
    public static final Operation<Migrate, Migration> MIGRATE = Operation.post(
                    "/vms/{vm}/migrate",
                    Migrate.class,
                    Migration.class,
                    "Move a VM to another host, live if it is running.")
            .asJob()
            .withoutGcHold()
            .forOperators();

    public static final Operation<Void, Named> CANCEL_MIGRATION = Operation.delete(
                    "/vms/{vm}/migrate",
                    Named.class,
                    "Cancel a VM's migration. Responds once the VM is known to stay on its source host.")
            .withoutGcHold()
            .forOperators();

    /** The query parameter of {@link #GRACEFUL_STOP} and {@link #SHUT_DOWN} that sets the grace period in seconds. */
    public static final String TIME = "time";

    /** The flag of {@link #START} and the field of {@link #RUN} that hold the main command until {@link #RELEASE}. */
    public static final String HOLD = "hold";

    private Vms() {}

    private static Operation<Void, Named> act(String verb, String summary) {
        return Operation.post("/vms/{vm}/" + verb, Void.class, Named.class, summary)
                .forOperators();
    }

    /**
     * The state of a VM, as the API lists it.
     *
     * @param uptimeMs the time in its current state, also across migrations; missing if its host did not report the VM
     * @param worker the id of the worker process that runs it
     * @param hypervisor its hypervisor, such as {@code qemu/tcg}
     * @param ready whether its guest agent responds
     * @param health the result of its health check, or empty
     * @param exitCode the exit code of its main command
     * @param reason why it is in this state, or empty
     * @param epoch its placement epoch, which increases with each new placement
     * @param labels its labels; missing if it has none
     * @param restart its restart policy; missing for never
     * @param restarts the number of consecutive restarts by that policy; missing without a policy
     * @param operation the operation in progress, such as {@code migrating to node-2, 40%}; missing if there is none
     * @param address its address on the cluster network; missing if it is not a member
     * @param crash how it has crashed, such as {@code has crashed: ...} or {@code keeps restarting: ...}, also while it runs between crashes; missing if it has not, or was stopped since
     * @param job true if it is a job of its deployment, and so is not expected to keep running; else missing
     * @param expires when the VM is removed, in ISO 8601 format; missing without a time to live
     */
    public record Vm(
            String name,
            Long uptimeMs,
            String worker,
            Long workerPid,
            String hypervisor,
            Boolean ready,
            @OneOf({"", "starting", "healthy", "unhealthy"}) String health,
            Integer exitCode,
            @OneOf(
                            constants = VmState.class,
                            value = {"lost", "unknown"})
                    String state,
            String reason,
            String host,
            String hostId,
            long epoch,
            int memoryMib,
            String deployment,
            Map<String, String> labels,
            String restart,
            Integer restarts,
            String operation,
            String address,
            String crash,
            Boolean job,
            String expires) {}

    /**
     * A request to set the time to live of a VM or snapshot.
     *
     * @param ttlS the seconds from now after which it is removed; 0 for never
     */
    public record Ttl(@Needed Integer ttlS) {}

    /**
     * The expiry of a VM or snapshot.
     *
     * @param expires in ISO 8601 format; missing without a time to live
     */
    public record Expiry(String name, String expires) {}

    /**
     * A VM's state and configuration, flattened into one JSON object.
     *
     * @param remove true if the VM is removed when it exits; else missing
     * @param id distinguishes the VM from earlier VMs of its name; missing if an older version created the VM
     * @param revision the revision of its deployment that it runs; missing without a deployment, or if that is
     *     unknown
     * @param upToDate whether it runs the revision that its deployment wants; missing without a deployment
     * @param outdated the fields in which it differs from the revision that it boots next; missing if there are
     *     none
     * @param maxCpus its hotplug limit for vCPUs; missing for the default
     * @param maxMemoryMib its hotplug limit for memory; missing for the default
     * @param sockets the vCPUs and memory of each socket; missing if it has only one
     * @param drift the fields that {@code update} or {@code device} changed since the last deploy; missing if there are
     *     none
     * @param restartPending true if it has stopped and its restart policy will start it again; else missing
     * @param lastExitCode the exit code of the previous run, if the restart policy started this one; else missing
     * @param guestAgent true if the VM starts with the guest agent, even if the agent is not ready; else missing
     * @param held true if its main command waits until the VM is released; else missing
     * @param membership missing if it is not on the cluster network
     */
    public record Details(
            @JsonUnwrapped Vm vm,
            @JsonUnwrapped Made made,
            Boolean remove,
            String id,
            Integer revision,
            Boolean upToDate,
            List<String> outdated,
            Integer maxCpus,
            Integer maxMemoryMib,
            List<CpuSocket> sockets,
            List<String> drift,
            @JsonUnwrapped VmSettings settings,
            Boolean restartPending,
            Integer lastExitCode,
            Boolean guestAgent,
            Boolean held,
            @JsonUnwrapped Networks.Membership membership) {}

    /**
     * The configuration of a VM.
     *
     * @param command its main command, if it has one
     * @param tty whether the main command has a terminal
     * @param stdin whether the main command's standard input is open
     * @param stopTimeoutS how long the main command may take to exit when the VM is stopped
     * @param base the base that the VM started from, or empty
     * @param ports the host ports that are forwarded to the guest
     * @param persistentMemory missing if the VM has none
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
            List<Port> ports,
            Memories.Settings persistentMemory) {}

    /**
     * A host port that is forwarded to a port of a VM's guest.
     *
     * @param address the host address to listen on
     * @param protocol tcp or udp
     * @param mode on the cluster network, whether the port answers on all hosts or only on the VM's host; missing for NAT
     */
    public record Port(
            String address,
            int hostPort,
            int guestPort,
            @OneOf({"tcp", "udp"}) String protocol,
            @OneOf({"cluster", "host"}) String mode) {
        /** A port that NAT publishes. */
        public Port(String address, int hostPort, int guestPort, String protocol) {
            this(address, hostPort, guestPort, protocol, null);
        }
    }

    /**
     * A disk of a VM.
     *
     * @param image the name of the image that the disk was created from, if that image still exists
     * @param serial its serial number; the guest has it as {@code /dev/disk/by-id/virtio-SERIAL}
     * @param limitMibs its limit in MiB/s; missing if it has none, like {@code iops}
     */
    public record Disk(
            String image,
            String manifest,
            boolean readOnly,
            String serial,
            Integer limitMibs,
            Integer iops,
            Boolean detached) {}

    /**
     * A volume or host directory that is mounted in a guest.
     *
     * @param name the volume's name, or null
     * @param folder the host directory, or null
     * @param serial the serial number of the volume's disk, or null
     * @param nolock true if other VMs may write to the host directory too, otherwise null
     */
    public record Mount(
            String name,
            String folder,
            String path,
            boolean readOnly,
            String serial,
            Boolean replicated,
            Boolean dedup,
            Boolean nolock) {}

    /**
     * The current state of a VM's virtual device.
     *
     * @param stopped whether the device is halted until its driver resets it
     * @param faults the number of protocol violations by the guest's driver
     */
    public record Device(String name, boolean stopped, long faults, String lastFault, Metrics metrics) {}

    /** A CPU socket of a VM, with the memory of its NUMA node. */
    public record CpuSocket(int cpus, int memoryMib) {}

    /** The metrics of a virtual device, by name. */
    public record Metrics(
            Map<String, Long> counters,
            Map<String, Long> gauges,
            @DescribedAs(value = Latency.class, map = true) JsonNode latencies) {}

    /**
     * A request to resize a VM's memory balloon, the memory that the guest returns to the host.
     *
     * @param target a size such as 64MiB
     */
    public record Balloon(@Needed String target) {}

    /** The balloon size that was requested from a guest. */
    public record Ballooned(String name, long targetMib) {}

    /**
     * A request to move a VM.
     *
     * @param to the name or id of the target host; missing to let the scheduler choose
     * @param maxDowntimeMs how long the guest may be paused; missing for the source host's limit
     * @param timeoutS missing for no limit
     * @param mibPerSecond missing for no limit
     * @param restart true to shut the VM down and start it on the target, with the VMs that share its volumes
     * @param postCopy true to resume the guest on the target before all its memory has arrived
     */
    public record Migrate(
            String to,
            Integer maxDowntimeMs,
            Integer timeoutS,
            Integer mibPerSecond,
            Boolean restart,
            Boolean postCopy) {

        /** Creates a request that restarts no VM. */
        public Migrate(String to, Integer maxDowntimeMs, Integer timeoutS, Integer mibPerSecond) {
            this(to, maxDowntimeMs, timeoutS, mibPerSecond, null, null);
        }
    }

    /**
     * The progress of the current copy round of a live migration.
     *
     * @param percent the share of the round's pages and disk blocks that has been sent
     * @param leftMs the estimated remaining time, at the rate so far
     * @param bytes the bytes that the round has sent so far; missing if they are not counted
     * @param pages the pages and disk blocks that these bytes stand for
     */
    public record Going(int round, int percent, long leftMs, Long bytes, Long pages) {}

    /**
     * The progress or result of a live migration.
     *
     * @param pausedUs how long the guest was paused
     * @param bytes the bytes sent
     * @param estimateMs the estimated downtime for sending the data that the last round left
     * @param slowedPercent how much the guest is throttled because it writes faster than its data is sent
     * @param going the current round, if it is a long one
     * @param outcome missing until a VM has moved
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
            Going going,
            Moves.Outcome outcome) {
        /** Creates a progress without an outcome. */
        public Migration(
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
            this(vm, to, phase, totalMs, pausedUs, rounds, bytes, estimateMs, slowedPercent, going, null);
        }
    }

    /**
     * The statistics of one copy round of a live migration.
     *
     * @param isFinal whether this was the last round, with the guest paused
     * @param sent the pages sent; the others were zero, in a base, duplicates of pages on the target, or unchanged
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
