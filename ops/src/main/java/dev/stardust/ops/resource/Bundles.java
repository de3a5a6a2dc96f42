package dev.stardust.ops.resource;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.vm.snapshot.bundle.PackedVm;
import java.util.List;
import java.util.Map;

/** The API operations for bundles: .smolmachine files that carry a VM from one cluster to another. */
public final class Bundles {
    public static final Operation<Pack, Contents> PACK = Operation.post(
                    "/bundles",
                    Pack.class,
                    Contents.class,
                    "Prepare a VM or snapshot for export, and return the description from which the client"
                            + " writes a bundle file.")
            .asJob()
            .withDownloadGcHold();
    public static final Operation<byte[], Chunks> CHUNKS = Operation.post(
                    "/chunks",
                    byte[].class,
                    Chunks.class,
                    "Download up to 64 chunks. The body lists their ids, 32 bytes each. The response has each"
                            + " chunk's length (u32, big-endian) and bytes.")
            .withoutAudit()
            .withDownloadGcHold();
    public static final Operation<Void, Clusters.Offer> OFFER = Operation.get(
                    "/bundles/offer",
                    Clusters.Offer.class,
                    "Return the public key to which a client can encrypt a bundle's key. It is valid until the node restarts.")
            .forOperators();
    public static final Operation<File, Checked> CHECK = Operation.post(
                    "/bundles/check",
                    File.class,
                    Checked.class,
                    "Return the signer of a bundle file, the name of its VM, and the ports and host directories that it declares.")
            .withoutAudit()
            .forOperators();
    public static final Operation<Run, Deployments.Plan> RUN = Operation.post(
                    "/bundles/run",
                    Run.class,
                    Deployments.Plan.class,
                    "Start the VM in a bundle file, importing the chunks that the cluster lacks.")
            .asJob()
            .forOperators();
    public static final Operation<Import, Named> IMPORT = Operation.post(
                    "/bundles/import",
                    Import.class,
                    Named.class,
                    "Import the VM in a bundle file as a snapshot, without starting it.")
            .asJob()
            .forOperators();

    private Bundles() {}

    /**
     * A request to export a VM or snapshot as a bundle.
     *
     * @param of the name of a VM or snapshot
     * @param memory true to require memory, false for disks only; missing to include memory if there is any
     * @param encrypted whether the bundle will be encrypted; memory that may hold secrets is only exported if it is
     * @param offer the client's one-time X25519 public key; required to export persistent memory
     */
    public record Pack(@Needed String of, Boolean memory, boolean encrypted, String offer) {}

    /**
     * The description that a client writes into a bundle.
     *
     * @param vm the VM's configuration
     * @param sealedKey the key of the persistent memory, encrypted to the request's offer; missing if there is none
     */
    public record Contents(JsonNode vm, String sealedKey) {
        /** Creates the description of a VM without persistent memory. */
        public Contents(JsonNode vm) {
            this(vm, null);
        }
    }

    /** A batch of downloaded chunks, concatenated. */
    public record Chunks(byte[] chunks) {}

    /**
     * A reference to a bundle file.
     *
     * @param path a path on the node's host, or a URL
     * @param key the encryption key as 64 hex digits, or encrypted to the node's {@link Bundles#OFFER}; missing if the
     *     bundle is not encrypted
     */
    public record File(@Needed String path, String key) {}

    /**
     * The result of inspecting a bundle file.
     *
     * @param root the hash that identifies the bundle; pass it to {@link Run} to be sure that the same bundle runs
     * @param signer the signer's public key; missing if the bundle is unsigned
     * @param known the name under which this node trusts the signer, or missing
     * @param vm the VM's name
     * @param notes how the VM will behave differently in this cluster
     * @param declared the ports and host directories of the original VM; missing if it had none
     */
    public record Checked(String root, String signer, String known, String vm, List<String> notes, Declared declared) {}

    /**
     * The ports and host directories that a bundle declares. The VM gets only those that a {@link Run} request lists.
     *
     * @param ports the published ports, such as 8080:80
     * @param directories the mount points of host directories; a bundle has no host paths
     */
    public record Declared(List<String> ports, List<Directory> directories) {
        /** Returns the declarations of a bundle, or null if it has none. */
        public static Declared of(PackedVm vm) {
            return vm.wants() == null
                    ? null
                    : new Declared(
                            vm.wants().published().stream()
                                    .map(Object::toString)
                                    .toList(),
                            vm.wants().folders().stream()
                                    .map(path -> new Directory(path.replaceFirst(":ro\\z", ""), path.endsWith(":ro")))
                                    .toList());
        }
    }

    /**
     * A host directory that a bundle declares.
     *
     * @param path the mount point in the guest, as the bundle's author wrote it
     * @param readOnly whether the original VM could only read the directory
     */
    public record Directory(String path, boolean readOnly) {}

    /**
     * A request to start a VM from a bundle file.
     *
     * @param root the hash from {@link Checked}
     * @param trustedOnly whether to require a trusted signer, even if the node's setting does not
     * @param secrets the files on the VM's host that provide its secrets, by secret name
     * @param vm further VM fields, as for a VM that starts from a snapshot
     */
    public record Run(
            @Needed String path,
            @Needed String root,
            String key,
            boolean trustedOnly,
            Map<String, String> secrets,
            @DescribedAs(schema = "BundleRunSpec") JsonNode vm) {}

    /**
     * A request to import a bundle file as a snapshot. The fields are those of {@link Run}.
     *
     * @param name the snapshot's name; missing to use the VM's name
     */
    public record Import(
            @Needed String path,
            @Needed String root,
            String key,
            boolean trustedOnly,
            Map<String, String> secrets,
            String name) {}
}
