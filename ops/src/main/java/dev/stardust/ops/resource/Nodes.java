package dev.stardust.ops.resource;

import java.util.List;

/** Nodes, and the cluster that they make. */
public final class Nodes {
    public static final Operation<Void, Self> SELF = Operation.get("/node", Self.class, "The node that is asked.");
    public static final Operation<Void, Memory> MEMORY =
            Operation.get("/node/memory", Memory.class, "What the node and its VMs take of their host's memory.");
    public static final Operation<Void, Made> INIT = Operation.post(
                    "/cluster/init",
                    Void.class,
                    Made.class,
                    "Makes a cluster of the node alone; with TLS if it is reached from outside, or by ?secure=true.")
            .withFlag("secure");
    public static final Operation<Join, Made> JOIN =
            Operation.post("/cluster/join", Join.class, Made.class, "Joins the cluster of a member.");
    public static final Operation<Newcomer, Admitted> ADMIT = Operation.post(
            "/cluster/admit", Newcomer.class, Admitted.class, "Takes a node in; asked by that node itself.");
    public static final Operation<Void, Cluster> CLUSTER =
            Operation.get("/cluster", Cluster.class, "Leader, ring and totals of the cluster.");
    public static final Operation<Void, Host[]> HOSTS =
            Operation.get("/nodes", Host[].class, "The hosts of the cluster.");

    public static final Operation<Deadline, Drain> DRAIN = Operation.post(
            "/nodes/{host}/drain",
            Deadline.class,
            Drain.class,
            "Has a host get no VMs, and those that run there move away.");
    public static final Operation<Void, Drain> DRAINING =
            Operation.get("/nodes/{host}/drain", Drain.class, "What is still on a host that is drained.");
    public static final Operation<Void, Named> READY =
            Operation.delete("/nodes/{host}/drain", Named.class, "Lets a host get VMs again.");
    public static final Operation<Void, Removed> REMOVE = Operation.delete(
                    "/nodes/{host}",
                    Removed.class,
                    "Remove a permanently lost host. With ?force=true, also remove its VMs and volumes.")
            .withFlag("force");
    public static final Operation<Void, Named> LEAVE = Operation.post(
                    "/cluster/leave",
                    Void.class,
                    Named.class,
                    "Has the node hand over its chunks and its vote, and end.")
            .asJob();

    /** The leader of a cluster that has none, as far as the asked node knows. */
    public static final String NO_LEADER = "none";

    private Nodes() {}

    /** In how many seconds VMs that are still on the host are shut down; missing for never. */
    public record Deadline(Integer seconds) {}

    /**
     * A host that is drained.
     *
     * @param deadline as of ISO 8601; missing if there is none
     */
    public record Drain(String host, String deadline, List<Leaving> vms) {}

    /**
     * A VM that is still there.
     *
     * @param state {@code moving}, {@code queued}, {@code stops}, {@code busy}, {@code stays}, {@code rests} or {@code stuck}
     * @param to the host that it goes to, or empty
     * @param reason why it has not moved, or empty
     */
    public record Leaving(String name, String state, String to, String reason) {}

    /** A host that was removed, and what was lost with it. */
    public record Removed(String name, List<String> vms, List<String> volumes) {}

    /**
     * A host that has still to give copies of its chunks to others.
     *
     * @param problem why it does not get on, or empty
     */
    public record Copying(String host, int percent, String problem) {}

    /**
     * How many chunks only one living host has.
     *
     * @param uncounted hosts whose chunks are not in that: they still count, or are of an older version
     */
    public record SingleCopies(long chunks, List<String> uncounted) {}

    /**
     * A host on its way to TLS.
     *
     * @param stage {@code plain}, {@code accepts} or {@code speaks}
     */
    public record Switching(String host, String stage) {}

    /**
     * A node.
     *
     * @param state {@code standby}, {@code starting} or {@code member}
     * @param cluster UUID of its cluster, or empty
     * @param hypervisors what runs guests there, once it is a member
     */
    public record Self(
            String id, String name, String state, String cluster, String address, long pid, Hypervisors hypervisors) {}

    /**
     * What runs guests on a host.
     *
     * @param linux what runs Linux: {@code kvm}, {@code qemu} or {@code none}
     */
    public record Hypervisors(Kvm kvm, Qemu qemu, String linux) {}

    /**
     * The host's KVM.
     *
     * @param why why it is not usable, or what is
     */
    public record Kvm(boolean usable, boolean linux, String why) {}

    /**
     * The host's QEMU.
     *
     * @param accelerator what it runs guests' code on
     */
    public record Qemu(boolean usable, String accelerator, String why) {}

    /** Memory by owner, in bytes. */
    public record Memory(long guestBytes, long hypervisorBytes, long workerBytes, long nodeBytes) {}

    /**
     * A cluster that a node is in now.
     *
     * @param address of the node's API
     */
    public record Made(String uuid, String address) {}

    /**
     * Which cluster to join.
     *
     * @param member host:port of the API of one of its nodes
     * @param token a join token, if it speaks TLS
     */
    public record Join(@Needed String member, String token) {
        /** One that speaks plain text. */
        public Join(String member) {
            this(member, null);
        }
    }

    /**
     * A node that joins.
     *
     * @param raft host:port of its registry
     */
    public record Newcomer(String host, String name, String raft) {}

    /**
     * What it is to the registry.
     *
     * @param role {@code voter} or {@code listener}
     */
    public record Admitted(String role) {}

    /**
     * A cluster.
     *
     * @param chunks on the node that is asked
     * @param storedBytes likewise
     * @param copying empty when all living hosts have given out their copies
     * @param full names of the hosts whose disk is full
     * @param tls whether the node that is asked has an authority
     * @param switching hosts that still take plain text, of a cluster that is half switched to TLS; else missing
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
            List<Switching> switching) {
        /** As a version tells it that knows of no full disks, and switches all hosts to TLS at once. */
        public Cluster(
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
                SingleCopies singleCopies) {
            this(
                    uuid,
                    leader,
                    term,
                    hosts,
                    alive,
                    vms,
                    images,
                    chunks,
                    storedBytes,
                    ringEpoch,
                    replication,
                    copying,
                    tls,
                    singleCopies,
                    null,
                    null);
        }
        /** As a version tells it that counts no copies. */
        public Cluster(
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
                Boolean tls) {
            this(
                    uuid,
                    leader,
                    term,
                    hosts,
                    alive,
                    vms,
                    images,
                    chunks,
                    storedBytes,
                    ringEpoch,
                    replication,
                    copying,
                    tls,
                    null);
        }

        /** As an older version tells it. */
        public Cluster(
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
                Integer replication) {
            this(
                    uuid,
                    leader,
                    term,
                    hosts,
                    alive,
                    vms,
                    images,
                    chunks,
                    storedBytes,
                    ringEpoch,
                    replication,
                    null,
                    null);
        }
    }

    /**
     * A host.
     *
     * @param state {@code alive}, {@code stopped} or {@code dead}; {@code joining} or {@code incomplete} for a node that is not a full member
     * @param role {@code leader}, {@code voter} or {@code listener} of the registry; {@code none} early in a join
     * @param reason why it is not alive or takes no VMs, or empty
     */
    public record Host(
            String id,
            String name,
            String state,
            String address,
            String role,
            int vms,
            int memoryMib,
            int freeMib,
            int cpus,
            String hypervisors,
            String reason) {}
}
