package dev.stardust.ops.resource;

import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import com.fasterxml.jackson.databind.JsonNode;
import java.util.List;
import java.util.Map;

/** Images of disks, the kernels that they start with, and bases: VMs that were kept at one moment. */
public final class Images {
    public static final Operation<Void, Image[]> LIST = Operation.get(
            "/images", Image[].class, "The images; with ?unused=true those that neither a VM nor a base uses.");
    public static final Operation<Void, Inspected> INSPECT =
            Operation.get("/images/{image}", Inspected.class, "An image, what it was made of, and who uses it.");
    public static final Operation<Named, Named> TAG = Operation.post(
                    "/images/{image}/tags",
                    Named.class,
                    Named.class,
                    "Gives an image one more name; with ?force=true also that of another image.")
            .withFlag("force");
    public static final Operation<Import, Imported> IMPORT = Operation.post(
                    "/images", Import.class, Imported.class, "Imports an image from a file of the node's host.")
            .asJob();
    public static final Operation<Void, Sought> SEEK = Operation.get(
            "/registries/seek",
            Sought.class,
            "Which image ?name= means: one that is here, or where it would come from; with &remote=true"
                    + " names of images that are here count for nothing.");
    public static final Operation<Pull, Imported> PULL = Operation.post(
                    "/images/pull", Pull.class, Imported.class, "Imports an image from a registry.")
            .asJob();
    public static final Operation<Push, Pushed> PUSH = Operation.post(
                    "/images/{image}/push", Push.class, Pushed.class, "Brings an image to a registry.")
            .asJob();
    public static final Operation<Void, Archive> ARCHIVE = Operation.post(
                    "/images/{image}/archive",
                    Void.class,
                    Archive.class,
                    "Writes an image of a container to a file of the node, as docker has it, to be fetched and removed.")
            .asJob();
    public static final Operation<Void, Named> REMOVE = Operation.delete(
                    "/images/{image}",
                    Named.class,
                    "Forgets an image; VMs that were made of it keep their disks. With ?unused=true only if there are none.")
            .withFlag("unused");
    public static final Operation<Void, Kernel[]> KERNELS = Operation.get("/kernels", Kernel[].class, "The kernels.");
    public static final Operation<KernelImport, Kernel> IMPORT_KERNEL = Operation.post(
                    "/kernels",
                    KernelImport.class,
                    Kernel.class,
                    "Imports a kernel from a file that the node can read.")
            .asJob();
    public static final Operation<Void, Named> SET_DEFAULT_KERNEL = Operation.post(
            "/kernels/{kernel}/default", Void.class, Named.class, "Makes a kernel the one of images that name none.");
    public static final Operation<Void, Named> REMOVE_KERNEL = Operation.delete(
                    "/kernels/{kernel}",
                    Named.class,
                    "Removes a kernel that no image names; with ?force=true the default one, too.")
            .withFlag("force");
    public static final Operation<Void, Base[]> BASES = Operation.get("/bases", Base[].class, "The bases.");
    public static final Operation<Save, Saved> SAVE_BASE = Operation.post(
                    "/bases", Save.class, Saved.class, "Keeps a VM's memory, devices and disks once it prints a line.")
            .asJob();
    public static final Operation<Void, Named> REMOVE_BASE =
            Operation.delete("/bases/{base}", Named.class, "Forgets a base; VMs that were started from it go on.");

    private Images() {}

    /**
     * An image.
     *
     * @param manifest id of its manifest
     * @param sha256 of the raw disk
     * @param boot how it starts; missing for a disk and no more
     */
    public record Image(String name, String manifest, long sizeBytes, String sha256, JsonNode boot) {}

    /**
     * An image, and what there is to know of it.
     *
     * @param source the file or the reference that it was made of; missing if an older version made it
     * @param made when
     * @param steps in which it was built, the oldest first
     * @param sharing other names of the same disk
     * @param vms those that use it
     * @param bases those that use it
     */
    public record Inspected(
            @JsonUnwrapped Image image,
            String source,
            String made,
            List<Step> steps,
            List<String> sharing,
            List<String> vms,
            List<String> bases) {}

    /**
     * A step in which an image of a container was built; what its configuration does not say is missing.
     *
     * @param by the command that did it
     */
    public record Step(String made, String by, String comment) {}

    /**
     * An image to be imported.
     *
     * @param path a file or folder on the node's host
     * @param boot how it is to start, as far as that is to be said
     */
    public record Import(@Needed String name, @Needed String path, JsonNode boot) {}

    /**
     * What was imported.
     *
     * @param newChunks those that the cluster had not
     * @param notes what the user should know, a sentence each
     */
    public record Imported(
            String manifest,
            long sizeBytes,
            String sha256,
            long chunks,
            long newChunks,
            long storedBytes,
            JsonNode boot,
            List<String> notes) {}

    /**
     * An image that somebody has named as one of a registry.
     *
     * @param image the image of the cluster that it is, missing if it is not here
     * @param reference its whole name, with its registry
     * @param name what it is called here once it is pulled
     * @param sources the repositories that it would come from, mirrors first
     * @param told whether the name or a setting of the node says the registry, and not only docker's habits
     * @param hint what ends a sentence about an image that is not here: the one that was probably meant; may be empty
     */
    public record Sought(
            String image, String reference, String name, List<String> sources, boolean told, String hint) {}

    /** A user's login for a registry: a password, or docker's identity token. */
    public record Login(String user, String password, String identityToken) {
        /** Without what is secret. */
        @Override
        public String toString() {
            return "login of " + user;
        }
    }

    /**
     * An image to be pulled.
     *
     * @param reference its name, as docker reads it
     * @param name its name here; missing for one made of the reference
     * @param plainHttp whether its registry speaks HTTP without TLS
     * @param logins by the repositories that they are for; used for this request and not kept
     * @param boot how it is to start, as far as that is to be said
     */
    public record Pull(
            @Needed String reference, String name, boolean plainHttp, Map<String, Login> logins, JsonNode boot) {}

    /**
     * Where an image is to be pushed.
     *
     * @param target its name there; missing for where it came from
     */
    public record Push(String target, boolean plainHttp, Map<String, Login> logins) {}

    /**
     * An image in a file.
     *
     * @param upload its id, as of a file that was brought to the node
     */
    public record Archive(String upload, long sizeBytes) {}

    /**
     * What was pushed.
     *
     * @param digest of its manifest
     * @param sentBytes what the registry had not
     */
    public record Pushed(String reference, String digest, long sentBytes) {}

    /**
     * A kernel.
     *
     * @param modulesBytes size of its modules, 0 if it has none
     * @param origin where it came from
     * @param isDefault whether images that name none start with it
     */
    public record Kernel(
            String name,
            String version,
            String manifest,
            long sizeBytes,
            String sha256,
            long modulesBytes,
            String origin,
            @JsonProperty("default") boolean isDefault) {}

    /**
     * A kernel to be imported.
     *
     * @param name its name; missing for one made of its version
     * @param modules a folder or a tar of its modules, if it has any
     */
    public record KernelImport(String name, @Needed String path, String modules) {}

    /**
     * A base.
     *
     * @param memory id of the manifest of its memory
     */
    public record Base(String name, String memory, int memoryMib) {}

    /**
     * A VM to be kept.
     *
     * @param when the line that its guest prints first
     */
    public record Save(@Needed String name, @Needed String vm, @Needed String when) {}

    /** A VM that was kept. */
    public record Saved(String name, int memoryMib, long storedBytes) {}
}
