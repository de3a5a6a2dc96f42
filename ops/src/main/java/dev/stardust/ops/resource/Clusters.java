package dev.stardust.ops.resource;

import java.util.List;

/** A cluster as a whole: its encryption, its backup, and its way back from a lost majority. */
public final class Clusters {
    public static final Operation<Lifetime, Token> TOKEN = Operation.post(
            "/cluster/tokens",
            Lifetime.class,
            Token.class,
            "Makes a token with which nodes join a cluster that speaks TLS.");
    public static final Operation<Token, Keys> ENROL = Operation.post(
            "/cluster/enrol",
            Token.class,
            Keys.class,
            "Gives a node that joins what members have; asked by that node itself, over TLS, without the API token.");
    public static final Operation<Void, Secured> SECURE = Operation.post(
                    "/cluster/secure",
                    Void.class,
                    Secured.class,
                    "Has all nodes speak TLS, one after the other; their VMs run on.")
            .asJob();
    public static final Operation<Void, Offer> OFFER = Operation.post(
            "/cluster/secure/offer",
            Void.class,
            Offer.class,
            "Tells a public key that the authority can be sealed to; asked by the node that secures the cluster.");
    public static final Operation<Step, Named> STEP = Operation.post(
            "/cluster/secure/step",
            Step.class,
            Named.class,
            "Takes the node to a stage on the way to TLS; asked by the node that secures the cluster.");
    public static final Operation<Void, Named> SETTLE = Operation.post(
            "/cluster/secure/end",
            Void.class,
            Named.class,
            "Has the node count on a majority again; asked by the node that has secured the cluster.");
    public static final Operation<Keys, Named> ADOPT = Operation.post(
            "/cluster/authority",
            Keys.class,
            Named.class,
            "Has the node speak TLS from now on, or without an authority get ready for that; asked by another node.");
    public static final Operation<Void, Standing> STANDING = Operation.get(
            "/cluster/standing",
            Standing.class,
            "How far the node's registry is, also without a majority; ?host= tells whether that one was removed.");
    public static final Operation<Void, Backup> BACKUP =
            Operation.get("/cluster/backup", Backup.class, "All that the node's registry has.");
    public static final Operation<Recover, Recovery> RECOVER = Operation.post(
                    "/cluster/recover",
                    Recover.class,
                    Recovery.class,
                    "Makes a new registry of the hosts that answer, from the newest that they have or from a backup; tells what that would do unless it is confirmed.")
            .asJob();
    public static final Operation<Nodes.Join, Named> REJOIN = Operation.post(
            "/cluster/rejoin",
            Nodes.Join.class,
            Named.class,
            "Has the node leave its registry for the one that a member is making; asked by that member.");

    private Clusters() {}

    /** In seconds; missing for an hour. */
    public record Lifetime(Integer seconds) {}

    /** A join token. */
    public record Token(@Needed String token) {}

    /** The authority with its key, as PEM, and the API token. */
    public record Keys(String authority, String token) {}

    /**
     * Hosts by their names.
     *
     * @param waiting those that did not answer, and are out of the cluster until they are secured too
     * @param news a line for each step that is done
     */
    public record Secured(List<String> hosts, List<String> waiting, List<String> news) {
        /** As a version tells it that switches all hosts at once. */
        public Secured(List<String> hosts, List<String> waiting) {
            this(hosts, waiting, List.of());
        }
    }

    /** A public key of X25519, in Base64. */
    public record Offer(String key) {}

    /**
     * Where a node is to go on to.
     *
     * @param stage {@code accepts}, {@code speaks} or {@code requires}
     * @param sealed the authority, sealed to the node's offer; missing for one that has it
     */
    public record Step(@Needed String stage, String sealed) {}

    /**
     * Of a node.
     *
     * @param generation of its registry: 0 of a cluster's first
     * @param member whether it has its place, and a majority
     * @param tls {@code plain}, or the stage of its last {@link Step}; missing of a version that knows no steps
     */
    public record Standing(
            String host, String cluster, long generation, long revision, boolean member, boolean removed, String tls) {
        /** As such a version tells it. */
        public Standing(String host, String cluster, long generation, long revision, boolean member, boolean removed) {
            this(host, cluster, generation, revision, member, removed, null);
        }
    }

    /**
     * A registry, without chunks.
     *
     * @param entries a JSON object of keys and values, by gzip
     */
    public record Backup(String cluster, long revision, String made, byte[] entries) {
        /** What its file says that it is. */
        public static final String KIND = "stardust-backup";

        public static final int VERSION = 1;

        /** In a data folder, one that the node is to restore when it starts. */
        public static final String PENDING = "restore.json";
    }

    /** From a backup, or without one from what the hosts have. */
    public record Recover(boolean confirmed, Backup backup) {}

    /**
     * What is done, by names.
     *
     * @param from the host whose registry is taken, or when the backup was made
     * @param away hosts that do not answer, and count as dead
     * @param vms those of these hosts
     * @param volumes likewise, without those that have copies
     */
    public record Recovery(
            String from, List<String> hosts, List<String> away, List<String> vms, List<String> volumes) {}
}
