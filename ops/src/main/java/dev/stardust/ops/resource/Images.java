package dev.stardust.ops.resource;

import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.vm.boot.BootRequest;
import dev.stardust.vm.state.ImageBoot;
import java.util.List;
import java.util.Map;

/** The API operations for disk images, kernels and bases. A base is a saved template of a running VM. */
public final class Images {
    public static final Operation<Void, Image[]> LIST = Operation.get(
                    "/images",
                    Image[].class,
                    "List all images. With ?unused=true, list only those that no VM, base or snapshot uses. With ?oci=true, add their configurations.")
            .withFlag("unused")
            .withFlag("oci")
            .forViewers();
    public static final Operation<Void, Inspected> INSPECT = Operation.get(
                    "/images/{image}",
                    Inspected.class,
                    "Return an image with its origin and the VMs and bases that use it.")
            .forViewers();
    public static final Operation<Named, Named> TAG = Operation.post(
                    "/images/{image}/tags",
                    Named.class,
                    Named.class,
                    "Add a name to an image. With ?force=true, take the name from another image.")
            .withFlag("force")
            .forOperators();
    public static final Operation<Import, Imported> IMPORT = Operation.post(
                    "/images", Import.class, Imported.class, "Import an image from a file on the node's host.")
            .asJob()
            .forOperators();
    public static final Operation<Void, Sought> SEEK = Operation.get(
                    "/registries/seek",
                    Sought.class,
                    "Resolve the image name in ?name= to a local image, or to the registries that it would be"
                            + " pulled from. With &remote=true, ignore the names of local images.")
            .withParameter("name", String.class)
            .withFlag("remote")
            .forViewers();
    public static final Operation<Pull, Imported> PULL = Operation.post(
                    "/images/pull", Pull.class, Imported.class, "Pull an image from an image registry.")
            .asJob()
            .forOperators();
    public static final Operation<Push, Pushed> PUSH = Operation.post(
                    "/images/{image}/push", Push.class, Pushed.class, "Push an image to an image registry.")
            .asJob()
            .forOperators();
    public static final Operation<Void, Archive> ARCHIVE = Operation.post(
                    "/images/{image}/archive",
                    Void.class,
                    Archive.class,
                    "Write a container image to a Docker archive on the node. The client downloads and removes"
                            + " it through /uploads.")
            .asJob();
    public static final Operation<Commit, Imported> COMMIT = Operation.post(
                    "/vms/{vm}/commit",
                    Commit.class,
                    Imported.class,
                    "Create an image from a VM's root disk, with the VM's changes as one more layer.")
            .asJob()
            .forOperators();
    public static final Operation<Void, Named> REMOVE = Operation.delete(
                    "/images/{image}",
                    Named.class,
                    "Remove an image. VMs that were created from it keep their disks. With ?unused=true, fail"
                            + " if the image is in use.")
            .withFlag("unused")
            .forOperators();
    public static final Operation<Void, Kernel[]> KERNELS =
            Operation.get("/kernels", Kernel[].class, "List all kernels.").forViewers();
    public static final Operation<KernelImport, Kernel> IMPORT_KERNEL = Operation.post(
                    "/kernels", KernelImport.class, Kernel.class, "Import a kernel from a file on the node's host.")
            .asJob();
    public static final Operation<Void, Named> SET_DEFAULT_KERNEL = Operation.post(
            "/kernels/{kernel}/default",
            Void.class,
            Named.class,
            "Set the default kernel, which boots images that do not specify one.");
    public static final Operation<KernelChoice, Named> SET_KERNEL = Operation.post(
                    "/vms/{vm}/kernel",
                    KernelChoice.class,
                    Named.class,
                    "Restart a VM with another kernel, and approve the new initrd for Secure Boot.")
            .asJob()
            .forOperators();
    public static final Operation<Void, Named> REMOVE_KERNEL = Operation.delete(
                    "/kernels/{kernel}",
                    Named.class,
                    "Remove a kernel that no image uses. Removing the default kernel requires ?force=true.")
            .withFlag("force");
    public static final Operation<Void, Base[]> BASES = Operation.get(
                    "/bases", Base[].class, "List all bases (saved templates of running VMs).")
            .forViewers();
    public static final Operation<Save, Saved> SAVE_BASE = Operation.post(
                    "/bases",
                    Save.class,
                    Saved.class,
                    "Save a VM's memory, devices and disks as a base (a template for new VMs) once the guest"
                            + " prints a given line.")
            .asJob()
            .forOperators();
    public static final Operation<Void, Named> REMOVE_BASE = Operation.delete(
                    "/bases/{base}", Named.class, "Remove a base. VMs that were started from it keep running.")
            .forOperators();

    private Images() {}

    /**
     * A request to create an image from a VM.
     *
     * @param name the name of the new image
     * @param message a comment for the image's history
     * @param flat whether to merge all layers into one ext4 file system
     */
    public record Commit(@Needed String name, String message, boolean flat) {}

    /** The name of the imported kernel that a VM is to boot. */
    public record KernelChoice(@Needed String kernel) {}

    /**
     * A disk image that is stored in the cluster.
     *
     * @param manifest the id of its manifest
     * @param sha256 the hash of the raw disk
     * @param boot its boot options; missing for a plain data disk
     * @param loading whether its disk is still being downloaded
     * @param oci missing unless a list asks for it, and for a plain data disk
     */
    public record Image(
            String name,
            String manifest,
            long sizeBytes,
            String sha256,
            @DescribedAs(ImageBoot.class) JsonNode boot,
            boolean loading,
            Oci oci) {}

    /**
     * An image as the clients of container engines see it.
     *
     * @param reference the full registry reference that it stands for; missing if it was not pulled, or was altered
     * @param digest the digest of its manifest in that registry
     * @param created when it was built, or else imported, in ISO 8601 format; may be missing
     * @param foreign whether an operator with another prefix can replace it
     * @param config the field {@code config} of its OCI configuration
     */
    public record Oci(String reference, String digest, String created, boolean foreign, Map<String, Object> config) {}

    /**
     * An image with its origin and its users.
     *
     * @param source the file or registry reference that it came from; missing if an older version imported it
     * @param made the time of the import
     * @param steps its build steps, oldest first
     * @param sharing other names of the same disk
     * @param vms the VMs that use it
     * @param bases the bases and snapshots that use it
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
     * One build step in the history of a container image. Fields that the image does not record are missing.
     *
     * @param by the command of the step
     */
    public record Step(String made, String by, String comment) {}

    /**
     * A request to import an image.
     *
     * @param path a file or directory on the node's host
     * @param boot boot options that override those found in the image
     */
    public record Import(@Needed String name, @Needed String path, @DescribedAs(BootRequest.class) JsonNode boot) {}

    /**
     * The result of an image import or pull.
     *
     * @param newChunks the number of chunks that the cluster did not have before
     * @param notes messages for the user, one sentence each
     */
    public record Imported(
            String manifest,
            long sizeBytes,
            String sha256,
            long chunks,
            long newChunks,
            long storedBytes,
            @DescribedAs(ImageBoot.class) JsonNode boot,
            List<String> notes) {}

    /**
     * The result of resolving an image name to a local image or a registry reference.
     *
     * @param image the matching image in the cluster; missing if there is none
     * @param reference the full reference, including the registry
     * @param name the local name that the image gets when it is pulled
     * @param sources the repositories that it would be pulled from, mirrors first
     * @param told whether the name or a node setting specifies the registry, as opposed to Docker's default
     * @param hint a suggestion of a similar name to append to an error message; may be empty
     * @param volumes the paths of the {@code VOLUME}s of {@code image}
     * @param foreign whether an operator with another prefix can replace {@code image}
     */
    public record Sought(
            String image,
            String reference,
            String name,
            List<String> sources,
            boolean told,
            String hint,
            List<String> volumes,
            boolean foreign) {}

    /** Credentials for an image registry: a user and password, or a Docker identity token. */
    public record Login(String user, String password, String identityToken) {
        /** Omits the password and the token. */
        @Override
        public String toString() {
            return "login of " + user;
        }
    }

    /**
     * A request to pull an image from a registry.
     *
     * @param reference the image reference, in Docker's syntax
     * @param name the local name; missing to derive one from the reference
     * @param plainHttp whether the registry uses HTTP without TLS
     * @param logins credentials by repository; used for this request and not stored
     * @param boot boot options that override those found in the image
     */
    public record Pull(
            @Needed String reference,
            String name,
            boolean plainHttp,
            Map<String, Login> logins,
            @DescribedAs(BootRequest.class) JsonNode boot) {}

    /**
     * A request to push an image to a registry.
     *
     * @param target the reference to push to; missing for the one that the image was pulled from
     */
    public record Push(String target, boolean plainHttp, Map<String, Login> logins) {}

    /**
     * A Docker archive of an image, ready for download from the node.
     *
     * @param upload the id under which {@link Uploads} serves the file
     */
    public record Archive(String upload, long sizeBytes) {}

    /**
     * The result of pushing an image.
     *
     * @param digest the digest of its manifest
     * @param sentBytes the bytes that the registry did not have before
     */
    public record Pushed(String reference, String digest, long sentBytes) {}

    /**
     * A Linux kernel that is stored in the cluster.
     *
     * @param modulesBytes the size of its modules, or 0 if it has none
     * @param origin the file that it was imported from
     * @param isDefault whether it boots the images that specify no kernel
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
     * A request to import a kernel.
     *
     * @param name its name; missing to derive one from its version
     * @param modules a directory or tar file with its modules, if it has any
     */
    public record KernelImport(String name, @Needed String path, String modules) {}

    /**
     * A base: a saved template of a running VM, from which new VMs start.
     *
     * @param memory the id of the manifest of its memory
     */
    public record Base(String name, String memory, int memoryMib) {}

    /**
     * A request to save a running VM as a base, a template for new VMs.
     *
     * @param when the line that the guest must print before it is saved
     */
    public record Save(@Needed String name, @Needed String vm, @Needed String when) {}

    /** The result of saving a VM as a base. */
    public record Saved(String name, int memoryMib, long storedBytes) {}
}
