package dev.stardust.ops.resource;

import java.util.List;

/** The API operations for encryption at rest and its keys. */
public final class Encryption {
    public static final String OFF = "off";
    public static final String CONVERTING = "converting";
    public static final String ENCRYPTED = "encrypted";
    public static final String UNKNOWN = "unknown";

    public static final Operation<Void, ClusterProgress> STATUS = Operation.get(
                    "/cluster/encryption",
                    ClusterProgress.class,
                    "Report how much data on each host is not encrypted yet.")
            .forViewers();
    public static final Operation<Encrypt, ClusterProgress> ENCRYPT = Operation.post(
                    "/cluster/encryption",
                    Encrypt.class,
                    ClusterProgress.class,
                    "Turn on encryption at rest, and wait until all data is encrypted. VMs keep running.")
            .asJob()
            .withoutGcHold();
    public static final Operation<Clusters.Offer, SealedKey> EXPORT = Operation.post(
                    "/cluster/key/export",
                    Clusters.Offer.class,
                    SealedKey.class,
                    "Return the recovery key, encrypted for a one-time X25519 key.")
            .withoutGcHold();
    public static final Operation<Named, Named> EXPORTED = Operation.post(
                    "/cluster/key/exported",
                    Named.class,
                    Named.class,
                    "Confirm that the recovery key with this id has been saved.")
            .withoutAudit()
            .withoutGcHold();
    public static final Operation<Encrypt, Named> IMPORT = Operation.post(
                    "/cluster/key/import",
                    Encrypt.class,
                    Named.class,
                    "Make a recovery key the key of a cluster that has none, and return its id.")
            .withoutGcHold();
    public static final Operation<Void, ClusterProgress> ROTATE = Operation.post(
                    "/cluster/key/rotate",
                    Void.class,
                    ClusterProgress.class,
                    "Make every host read its master key again, and encrypt the cluster key with it.")
            .asJob()
            .withoutGcHold();
    public static final Operation<Void, HostProgress> HOST = Operation.get(
            "/cluster/encryption/host", HostProgress.class, "Report how much data on this host is not encrypted yet.");
    public static final Operation<Void, HostProgress> SWITCH_HOST = Operation.post(
                    "/cluster/encryption/host",
                    Void.class,
                    HostProgress.class,
                    "Restart this node's services with encryption. Called by the node that encrypts the cluster.")
            .withoutAudit()
            .withoutQuorum()
            .withoutGcHold();
    public static final Operation<Void, HostProgress> ROTATE_HOST = Operation.post(
                    "/cluster/key/rotate/host",
                    Void.class,
                    HostProgress.class,
                    "Make this host read its master key again. Called by the node that rotates the keys.")
            .withoutAudit()
            .withoutQuorum()
            .withoutGcHold();

    private Encryption() {}

    /**
     * The options of the encryption.
     *
     * @param recoveryKey the content of a recovery key file, whose key a new cluster adopts; or missing
     */
    public record Encrypt(String recoveryKey) {}

    /** The cluster key, which only the sender of the offer can decrypt. */
    public record SealedKey(String sealed) {}

    /**
     * The encryption of a cluster.
     *
     * @param key the id of the cluster key; missing if there is none
     * @param exported whether that key has been saved as a recovery key
     */
    public record ClusterProgress(
            @OneOf({OFF, CONVERTING, ENCRYPTED, UNKNOWN}) String state,
            String key,
            boolean exported,
            List<HostProgress> hosts) {}

    /**
     * The encryption of a host. The sizes are those of the remaining plain data, and missing until it is converting.
     *
     * @param masterKey the id of the host's master key; missing if there is none
     * @param problem why the encryption cannot start or continue; or missing
     * @param warnings files that the encryption skips, and what to do with them
     */
    public record HostProgress(
            String name,
            @OneOf({OFF, CONVERTING, ENCRYPTED, UNKNOWN}) String state,
            String masterKey,
            Long layerBytes,
            Long chunkBytes,
            Long bucketBytes,
            String problem,
            List<String> warnings) {}
}
