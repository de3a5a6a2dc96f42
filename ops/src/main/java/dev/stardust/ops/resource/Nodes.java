package dev.stardust.ops.resource;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.scheduler.placement.DrainPlan;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.HostState;
import java.util.List;

/** The API operations for nodes and cluster membership: status, join, drain and removal. */
public final class Nodes {
    public static final Operation<Void, Self> SELF = Operation.get(
                    "/node", Self.class, "Return the identity and state of the node that receives the request.")
            .forViewers();
    public static final Operation<Void, Memory> MEMORY = Operation.get(
                    "/node/memory", Memory.class, "Return the host memory that the node and its VMs use.")
            .forViewers();
    public static final Operation<Void, Made> INIT = Operation.post(
                    "/cluster/init",
                    Void.class,
                    Made.class,
                    "Create a cluster with this node as its only member. It uses TLS, unless the node was started"
                            + " with --insecure and ?secure=true is not set.")
            .withFlag("secure")
            .withoutGcHold();
    public static final Operation<Join, Made> JOIN = Operation.post(
                    "/cluster/join", Join.class, Made.class, "Join this node to the cluster of an existing member.")
            .withoutGcHold();
    public static final Operation<Newcomer, Admitted> ADMIT = Operation.post(
                    "/cluster/admit",
                    Newcomer.class,
                    Admitted.class,
                    "Add a node to the cluster. Called by the joining node.")
            .withoutGcHold();
    public static final Operation<Void, Cluster> CLUSTER = Operation.get(
                    "/cluster",
                    Cluster.class,
                    "Return the cluster's status: leader, replication, and numbers of hosts, VMs and images.")
            .forViewers();
    public static final Operation<Void, Host[]> HOSTS = Operation.get(
                    "/nodes", Host[].class, "List the hosts of the cluster.")
            .forViewers();

    public static final Operation<Deadline, Drain> DRAIN = Operation.post(
            "/nodes/{host}/drain",
            Deadline.class,
            Drain.class,
            "Drain a host: place no new VMs on it, and move its VMs and volumes to other hosts.");
    public static final Operation<Void, Drain> DRAINING = Operation.get(
                    "/nodes/{host}/drain",
                    Drain.class,
                    "Return the progress of a drain: the VMs that are still on the host.")
            .withQuorum()
            .forViewers();
    public static final Operation<Void, Named> READY = Operation.delete(
            "/nodes/{host}/drain", Named.class, "Cancel the drain of a host, so that VMs can be placed on it again.");
    public static final Operation<Void, Removed> REMOVE = Operation.delete(
                    "/nodes/{host}",
                    Removed.class,
                    "Remove a permanently lost host. With ?force=true, also remove its VMs and volumes.")
            .withFlag("force");
    public static final Operation<Void, Named> LEAVE = Operation.post(
                    "/cluster/leave",
                    Void.class,
                    Named.class,
                    "Remove this node from the cluster and stop it. Its chunks and its Raft vote move to other"
                            + " nodes first.")
            .asJob()
            .withoutGcHold();

    /** The value of {@link Cluster#leader} when the responding node knows no leader. */
    public static final String NO_LEADER = "none";

    public static final Operation<Void, Shutdown> SHUTDOWN = Operation.post(
                    "/node/shutdown",
                    Void.class,
                    Shutdown.class,
                    "Prepare this node's host for a reboot: move its running VMs away, and shut down the others within ?seconds= (default: 240).")
            .withParameter("seconds", Integer.class)
            .asJob()
            .withoutQuorum()
            .withoutGcHold();

    private Nodes() {}

    /**
     * The deadline of a drain: the seconds after which VMs that are still on the host are shut down. Missing means
     * never.
     *
     * @param allowRestart true to restart the VMs that cannot migrate live on another host
     */
    public record Deadline(Integer seconds, Boolean allowRestart) {}

    /**
     * The progress of draining a host.
     *
     * @param deadline in ISO 8601 format; missing if there is none
     * @param volumes the volumes that no VM uses
     * @param moved the VMs that have left the host, but are still starting or have failed
     */
    public record Drain(String host, String deadline, List<Leaving> vms, List<Leaving> volumes, List<Moved> moved) {
        public Drain {
            volumes = volumes == null ? List.of() : volumes;
            moved = moved == null ? List.of() : moved;
        }

        /** Creates the progress of a host without unused volumes. */
        public Drain(String host, String deadline, List<Leaving> vms) {
            this(host, deadline, vms, null, null);
        }
    }

    /**
     * A VM that a drain has moved, and that does not run properly on its new host.
     *
     * @param reason why the VM has failed, or empty
     */
    public record Moved(String name, @OneOf({Moved.STARTING, Moved.FAILED}) String state, String host, String reason) {
        public static final String STARTING = "starting";
        public static final String FAILED = "failed";
    }

    /**
     * A VM or volume that is still on a host that is being drained.
     *
     * @param state {@code moving}, {@code queued}, {@code stops}, {@code busy}, {@code stays}, {@code rests} or
     *     {@code stuck}
     * @param to the target host, or empty
     * @param reason why the VM has not moved, or empty
     * @param percent the progress of the current copy round; missing if it is unknown
     */
    public record Leaving(
            String name,
            @OneOf(constants = DrainPlan.DrainStatus.class) String state,
            String to,
            String reason,
            Integer percent) {
        /** Creates a status without progress. */
        public Leaving(String name, String state, String to, String reason) {
            this(name, state, to, reason, null);
        }
    }

    /** A host that was removed, with the VMs and volumes that were lost with it. */
    public record Removed(String name, List<String> vms, List<String> volumes) {}

    /**
     * The progress of a host that has not finished replicating its chunks to other hosts.
     *
     * @param problem why replication is stalled, or empty
     * @param disabled true if the host's settings disable replication; else missing
     */
    public record Copying(String host, int percent, String problem, Boolean disabled) {}

    /**
     * The number of chunks that have only one replica on a live host.
     *
     * @param uncounted hosts that are not included, because they are still counting
     */
    public record SingleCopies(long chunks, List<String> uncounted) {}

    /**
     * A host that has not completed the switch to TLS.
     *
     * @param stage {@code plain}, {@code accepts} or {@code speaks}
     */
    public record Switching(String host, @OneOf(constants = TlsStage.class) String stage) {}

    /**
     * The identity and state of the node that received the request.
     *
     * @param state {@code standby}, {@code starting} or {@code member}
     * @param cluster the UUID of its cluster, or empty
     * @param hypervisors the hypervisors of its host; missing until it is a member
     */
    public record Self(
            String id,
            String name,
            @OneOf({"standby", "starting", "member"}) String state,
            String cluster,
            String address,
            long pid,
            Hypervisors hypervisors) {}

    /**
     * The hypervisors that are available on a host.
     *
     * @param linux the hypervisor for Linux guests: {@code kvm}, {@code qemu} or {@code none}
     * @param selfTest the self-test of Stardust's VMM; missing if the node runs none
     */
    public record Hypervisors(Kvm kvm, Qemu qemu, @OneOf({"kvm", "qemu", "none"}) String linux, SelfTest selfTest) {}

    /**
     * The state of the test with which a host proves that Linux runs on Stardust's VMM.
     *
     * @param state {@code running}, {@code passed}, {@code failed} or {@code undecided}
     * @param detail what the test has checked, or why it has not passed
     */
    public record SelfTest(@OneOf({"running", "passed", "failed", "undecided"}) String state, String detail) {}

    /**
     * The state of KVM on a host.
     *
     * @param why why KVM is unusable, or what it supports
     */
    public record Kvm(boolean usable, boolean linux, String why) {}

    /**
     * The state of QEMU on a host.
     *
     * @param accelerator QEMU's accelerator, such as {@code kvm} or {@code tcg}
     */
    public record Qemu(boolean usable, @OneOf(constants = Accelerator.class) String accelerator, String why) {}

    /** The host memory that guests, hypervisors, workers and the node use, in bytes. */
    public record Memory(long guestBytes, long hypervisorBytes, long workerBytes, long nodeBytes) {}

    /**
     * The result of creating or joining a cluster.
     *
     * @param address the address of the node's API
     */
    public record Made(String uuid, String address) {}

    /**
     * A request to join a cluster.
     *
     * @param member host:port of the API of one of its nodes
     * @param token a join token, if the cluster uses TLS
     */
    public record Join(@Needed String member, String token) {
        /** Creates a request to join a cluster without TLS. */
        public Join(String member) {
            this(member, null);
        }
    }

    /**
     * The request with which a joining node asks a member to add it to the cluster.
     *
     * @param raft host:port of its Raft server
     * @param level its feature level; null from versions up to 0.3
     */
    public record Newcomer(
            String host,
            String name,
            String raft,
            @JsonInclude(JsonInclude.Include.NON_NULL) Boolean encrypted,
            @JsonInclude(JsonInclude.Include.NON_NULL) Integer level) {
        /** Describes a host of this version. */
        public Newcomer(String host, String name, String raft, Boolean encrypted) {
            this(host, name, raft, encrypted, HostEntry.LEVEL);
        }
    }

    /**
     * The Raft role that a joining node was given.
     *
     * @param role {@code voter} or {@code listener}
     */
    public record Admitted(@OneOf({"voter", "listener"}) String role) {}

    /**
     * The status of a cluster, as {@code cluster status} shows it.
     *
     * @param chunks the number of chunks on the responding node
     * @param storedBytes the size of those chunks
     * @param copying the live hosts that have not finished replicating their chunks
     * @param full the names of the hosts whose disk is full
     * @param tls whether the responding node has the cluster's certificate authority
     * @param switching the hosts that still accept plain text during a switch to TLS; else missing
     * @param losses whether the VMs that can fail over would survive the loss of a host, and of a zone if there are any
     * @param cpuDifference a difference between the hosts' CPUs that {@code cpu-baseline} would hide; else missing
     * @param withoutCopies the running VMs that cannot fail over until their next start gives their disks copies
     */
    public record Cluster(
            String uuid,
            String leader,
            long term,
            int hosts,
            int alive,
            int vms,
            int images,
            long chunks,
            long storedBytes,
            Long ringEpoch,
            Integer replication,
            List<Copying> copying,
            Boolean tls,
            SingleCopies singleCopies,
            List<String> full,
            List<Switching> switching,
            List<Loss> losses,
            String cpuDifference,
            List<String> withoutCopies) {}

    /**
     * What would happen to the VMs that can fail over after the worst loss of one host or zone.
     *
     * @param survived whether all of them would restart elsewhere
     * @param stranded the VMs that would find no capacity
     */
    public record Loss(
            @OneOf({"host", "zone"}) String scope, boolean survived, List<String> stranded, String message) {}

    /**
     * What has happened to the running VMs of a host that is ready to reboot or power off.
     *
     * @param stopped the VMs that have shut down
     * @param killed the VMs that did not shut down in time
     * @param failingOver the VMs among both that start on another host once the node has stopped, if there is capacity
     */
    public record Shutdown(List<String> moved, List<String> stopped, List<String> killed, List<String> failingOver) {}

    /**
     * One row in the list of a cluster's hosts.
     *
     * @param state {@code alive}, {@code stopped} or {@code dead}; {@code joining} or {@code incomplete} for a node
     *     that is not a full member
     * @param role the Raft role: {@code leader}, {@code voter} or {@code listener}; {@code none} early in a join
     * @param reason why the host is not alive or accepts no VMs, or empty
     * @param level its node's feature level; missing before it has joined, and from versions up to 0.4
     * @param containers whether the host can run containers
     * @param networks whether the host can join cluster networks
     * @param accelerated whether Linux guests on the host are hardware-accelerated, and not emulated
     * @param outage the effects of a host that is stopped or dead; else missing
     */
    public record Host(
            String id,
            String name,
            @OneOf(
                            constants = HostState.class,
                            value = {"joining", "incomplete"})
                    String state,
            String address,
            @OneOf({"leader", "voter", "listener", "none"}) String role,
            int vms,
            int memoryMib,
            int freeMib,
            int cpus,
            String hypervisors,
            String reason,
            Integer level,
            Boolean containers,
            Boolean accelerated,
            Boolean networks,
            Outage outage) {}

    /**
     * The effects of a host that is down.
     *
     * @param vms the VMs that are still placed on it
     * @param degradedVolumes the volumes that lack its copy
     */
    public record Outage(
            List<String> vms,
            List<Failover> failovers,
            List<String> unavailableVolumes,
            List<String> degradedVolumes) {}

    /**
     * A VM that has failed over.
     *
     * @param host its present host
     * @param restart which data it was restarted from, and which it lost; missing if it has moved again
     */
    public record Failover(String vm, String host, String restart) {}
}
