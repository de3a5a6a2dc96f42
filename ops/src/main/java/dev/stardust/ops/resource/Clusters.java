package dev.stardust.ops.resource;

import dev.stardust.cluster.security.TlsStage;
import java.util.List;
import java.util.Map;

/**
 * The API operations for a cluster as a whole: join tokens, the switch to TLS, backup, and recovery from a lost quorum.
 */
public final class Clusters {
    public static final Operation<Void, Token> METRICS_TOKEN =
            Operation.get("/cluster/metrics-token", Token.class, "Get the token that grants access to /metrics only.");
    public static final Operation<Lifetime, Token> TOKEN = Operation.post(
                    "/cluster/tokens",
                    Lifetime.class,
                    Token.class,
                    "Create a join token, with which new nodes join a cluster that uses TLS.")
            .withoutQuorum()
            .withoutGcHold();
    public static final Operation<Token, Keys> ENROL = Operation.post(
                    "/cluster/enrol",
                    Token.class,
                    Keys.class,
                    "Exchange a join token for the cluster's certificate authority and API token. A joining"
                            + " node calls this over TLS, without an API token.")
            .withoutAudit()
            .withoutQuorum()
            .withoutGcHold();
    public static final Operation<Void, Secured> SECURE = Operation.post(
                    "/cluster/secure",
                    Void.class,
                    Secured.class,
                    "Switch all nodes to TLS, one at a time. VMs keep running.")
            .asJob()
            .withoutQuorum()
            .withoutGcHold();
    public static final Operation<Void, Offer> OFFER = Operation.post(
                    "/cluster/secure/offer",
                    Void.class,
                    Offer.class,
                    "Return a one-time public key for encrypting the certificate authority. Called by the node"
                            + " that switches the cluster to TLS.")
            .withoutAudit()
            .withoutQuorum()
            .withoutGcHold();
    public static final Operation<Step, Named> STEP = Operation.post(
                    "/cluster/secure/step",
                    Step.class,
                    Named.class,
                    "Advance this node to a later TLS stage. Called by the node that switches the cluster to TLS.")
            .withoutAudit()
            .withoutQuorum()
            .withoutGcHold();
    public static final Operation<Void, Named> SETTLE = Operation.post(
                    "/cluster/secure/end",
                    Void.class,
                    Named.class,
                    "Re-enable fencing, which was suspended during the switch to TLS. Called by the node that"
                            + " ran the switch.")
            .withoutAudit()
            .withoutQuorum()
            .withoutGcHold();
    public static final Operation<Keys, Named> ADOPT = Operation.post(
                    "/cluster/authority",
                    Keys.class,
                    Named.class,
                    "Install the certificate authority and require TLS. Without an authority, only suspend"
                            + " fencing for a planned loss of quorum. Called by another node.")
            .withoutAudit()
            .withoutQuorum()
            .withoutGcHold();
    public static final Operation<Void, Standing> STANDING = Operation.get(
                    "/cluster/standing",
                    Standing.class,
                    "Return the generation and revision of this node's copy of the cluster state, even without"
                            + " a quorum. With ?host=ID, also report whether that host was removed.")
            .withParameter("host", String.class);
    public static final Operation<Void, Backup> BACKUP = Operation.get(
            "/cluster/backup",
            Backup.class,
            "Return a backup of this node's copy of the cluster state. It contains no disk or memory data.");
    public static final Operation<Recover, Recovery> RECOVER = Operation.post(
                    "/cluster/recover",
                    Recover.class,
                    Recovery.class,
                    "Rebuild the cluster state with the reachable hosts, from their newest copy or from a"
                            + " backup. Unless 'confirmed' is true, only report what would happen.")
            .asJob()
            .withoutQuorum()
            .withoutGcHold();
    public static final Operation<Nodes.Join, Named> REJOIN = Operation.post(
                    "/cluster/rejoin",
                    Nodes.Join.class,
                    Named.class,
                    "Make this node join the cluster state that another member is rebuilding. Called by that"
                            + " member during a recovery.")
            .withoutQuorum()
            .withoutGcHold();

    public static final Operation<Nodes.Join, Named> RECONNECT = Operation.post(
                    "/cluster/reconnect",
                    Nodes.Join.class,
                    Named.class,
                    "Make this node use a host's new address, and return the name of the host that responds there.")
            .withoutAudit()
            .withoutQuorum()
            .withoutGcHold();
    public static final Operation<Void, Named> RESET_KEY = Operation.post(
                    "/cluster/key/reset",
                    Void.class,
                    Named.class,
                    "Abandon a cluster key that no host has any more, and return its id. The next use creates a new key.")
            .withoutGcHold();

    public static final Operation<Void, Secured> REQUIRE_HOST_KEYS = Operation.post(
                    "/cluster/host-keys",
                    Void.class,
                    Secured.class,
                    "Admit only the keys of the cluster's hosts to the connections between nodes. This cannot be undone.")
            .withoutGcHold();

    public static final Operation<Rotation, Rotated> ROTATE = Operation.post(
                    "/cluster/credentials",
                    Rotation.class,
                    Rotated.class,
                    "Replace the root token or the certificate authority on all hosts.")
            .withoutGcHold();

    private Clusters() {}

    /** The lifetime of a join token in seconds. The default is one hour. {@code uses} limits how many nodes can join with it. */
    public record Lifetime(Integer seconds, Integer uses) {
        /** Creates a request for the default number of uses. */
        public Lifetime(Integer seconds) {
            this(seconds, null);
        }
    }

    /** A join token, which lets a new node join a cluster that uses TLS, or the metrics token. A joining node adds the fingerprint of its {@code hostKey}. */
    public record Token(@Needed String token, String hostKey) {
        /** Creates a token without a host key. */
        public Token(String token) {
            this(token, null);
        }
    }

    /** The cluster's secrets: its certificate authority with the private key, as PEM, and its API token. {@code admitted} is missing unless host keys are required. */
    public record Keys(String authority, String token, Admitted admitted) {
        /** Creates the secrets of a cluster that does not require host keys. */
        public Keys(String authority, String token) {
            this(authority, token, null);
        }
    }

    /**
     * The host keys that a cluster admits, as of a revision of its state.
     *
     * @param hosts the host id for each key's fingerprint; empty for a node that is joining
     */
    public record Admitted(long generation, long revision, Map<String, String> hosts) {}

    /** Selects the credentials to replace: the root token, the certificate authority, or both. */
    public record Rotation(boolean token, boolean authority) {}

    /**
     * The result of a rotation.
     *
     * @param fingerprint the SHA-256 of the public key of the cluster's CA, in hex; missing without TLS
     * @param waiting the hosts that still have the earlier credentials
     */
    public record Rotated(String fingerprint, List<String> waiting) {}

    /**
     * The result of switching a cluster to TLS. Hosts are given by name.
     *
     * @param waiting hosts that did not respond; they are cut off until they are switched too
     * @param news one line for each completed step
     */
    public record Secured(List<String> hosts, List<String> waiting, List<String> news) {
        /** Creates a result without news. */
        public Secured(List<String> hosts, List<String> waiting) {
            this(hosts, waiting, List.of());
        }
    }

    /** A one-time X25519 public key in Base64, to which another node encrypts the cluster's certificate authority. */
    public record Offer(String key) {}

    /**
     * A request that advances a node to a later stage of the switch to TLS.
     *
     * @param stage {@code accepts}, {@code speaks} or {@code requires}
     * @param sealed the certificate authority, encrypted to the node's {@link Offer}; missing if the node already
     *     has it
     */
    public record Step(@Needed @OneOf(constants = TlsStage.class) String stage, String sealed) {}

    /**
     * A node's membership status, which it can report even without a quorum.
     *
     * @param generation the generation of its cluster state; 0 if the cluster was never recovered
     * @param member whether the node has joined and has a quorum
     * @param tls {@code plain}, or the stage of its last {@link Step}; missing if {@code removed}
     * @param authority the SHA-256 of the CA's certificate, as join tokens have it; missing without TLS
     * @param credentials the serial number of the node's root token and CA; 0 until they are rotated
     * @param admitted missing unless host keys are required
     * @param addresses the API addresses that the node uses, by host id; only with {@code ?host}
     */
    public record Standing(
            String host,
            String cluster,
            long generation,
            long revision,
            boolean member,
            boolean removed,
            @OneOf(constants = TlsStage.class) String tls,
            String authority,
            long credentials,
            Admitted admitted,
            Map<String, String> addresses) {

        /** Creates the status of a host that reports no details. */
        public Standing(String host, String cluster, long generation, long revision, boolean member, boolean removed) {
            this(host, cluster, generation, revision, member, removed, null, null, 0, null, null);
        }
    }

    /**
     * A backup of the cluster state. It contains no chunks, so no disk or memory data.
     *
     * @param entries a gzip-compressed JSON object of keys and values
     */
    public record Backup(String cluster, long revision, String made, byte[] entries) {
        /** The type marker of a backup file. */
        public static final String KIND = "stardust-backup";

        public static final int VERSION = 1;

        /** The name of a backup file in the data directory that the node restores at its next start. */
        public static final String PENDING = "restore.json";
    }

    /** A request to recover the cluster state, from a backup or else from the newest copy on a reachable host. */
    public record Recover(boolean confirmed, Backup backup) {}

    /**
     * The result or preview of a cluster recovery. Hosts, VMs and volumes are given by name.
     *
     * @param from the host whose cluster state is used, or the time of the backup
     * @param away unreachable hosts, which count as dead
     * @param vms the VMs on those hosts
     * @param volumes the volumes on those hosts that are not replicated
     * @param tokens the named tokens that are valid afterwards
     * @param outdated the replicated volumes and disks whose latest writes are only on unreachable hosts
     */
    public record Recovery(
            String from,
            List<String> hosts,
            List<String> away,
            List<String> vms,
            List<String> volumes,
            List<String> tokens,
            List<String> outdated) {}
}
