package dev.stardust.ops.resource;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.List;
import java.util.Map;

/** VMs that are taken from one cluster to another in a file. */
public final class Bundles {
    public static final Operation<Pack, Contents> PACK = Operation.post(
                    "/bundles",
                    Pack.class,
                    Contents.class,
                    "Tells what a VM as it is now, or a snapshot, is made of, for who writes it into a file.")
            .asJob();
    public static final Operation<byte[], Chunks> CHUNKS = Operation.post(
            "/chunks",
            byte[].class,
            Chunks.class,
            "Up to 64 chunks by their ids, 32 bytes each: of each its length, u32 big-endian, and its bytes.");
    public static final Operation<File, Checked> CHECK = Operation.post(
            "/bundles/check", File.class, Checked.class, "Tells who signed a file, and what VM is in it.");
    public static final Operation<Run, Deployments.Plan> RUN = Operation.post(
                    "/bundles/run",
                    Run.class,
                    Deployments.Plan.class,
                    "Takes what the cluster lacks from a file, and starts the VM that is in it.")
            .asJob();
    public static final Operation<Import, Named> IMPORT = Operation.post(
                    "/bundles/import",
                    Import.class,
                    Named.class,
                    "Takes what the cluster lacks from a file, and keeps the VM that is in it as a snapshot.")
            .asJob();

    private Bundles() {}

    /**
     * What is to be packed.
     *
     * @param of a VM or a snapshot
     * @param memory whether with its memory: true if it must have that, false for its disks alone, missing for what there is
     * @param encrypted whether it is to be encrypted: memory that secrets were in is not given out otherwise
     */
    public record Pack(@Needed String of, Boolean memory, boolean encrypted) {}

    /**
     * What a file is to have.
     *
     * @param vm its configuration
     */
    public record Contents(JsonNode vm) {}

    /** Chunks, one after the other. */
    public record Chunks(byte[] chunks) {}

    /**
     * A file.
     *
     * @param path on the node's host, or its address on a web server
     * @param key what it is encrypted with, 64 hex digits; missing if it is not
     */
    public record File(@Needed String path, String key) {}

    /**
     * What is in a file.
     *
     * @param root tells it from all others: who has seen this runs no other
     * @param signer the key of who signed it, missing if nobody did
     * @param known the name by which this node trusts that signer, or missing
     * @param vm the VM's name
     * @param notes what will be different here
     */
    public record Checked(String root, String signer, String known, String vm, List<String> notes) {}

    /**
     * A VM that is to start from a file.
     *
     * @param root as it was told of the file
     * @param trustedOnly whether its signer must be trusted, as the node's setting says for all
     * @param secrets files of the VM's host by the names that its command finds them by
     * @param vm what else is asked for, as of a VM that starts from a snapshot
     */
    public record Run(
            @Needed String path,
            @Needed String root,
            String key,
            boolean trustedOnly,
            Map<String, String> secrets,
            JsonNode vm) {}

    /**
     * A snapshot that is to be made of a file; the fields are those of {@link Run}.
     *
     * @param name the snapshot's name; missing for that of the VM
     */
    public record Import(
            @Needed String path,
            @Needed String root,
            String key,
            boolean trustedOnly,
            Map<String, String> secrets,
            String name) {}
}
