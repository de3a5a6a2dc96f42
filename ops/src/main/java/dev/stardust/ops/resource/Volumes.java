package dev.stardust.ops.resource;

import java.util.List;

/** The API operations for named volumes and their snapshots. */
public final class Volumes {
    public static final Operation<Void, Volume[]> LIST =
            Operation.get("/volumes", Volume[].class, "List all volumes.").forViewers();
    public static final Operation<Void, Volume> GET = Operation.get(
                    "/volumes/{volume}", Volume.class, "Return one volume.")
            .forViewers();
    public static final Operation<Create, Volume> CREATE = Operation.post(
                    "/volumes",
                    Create.class,
                    Volume.class,
                    "Create a volume. Its disk is created when a VM first uses it.")
            .forOperators();
    public static final Operation<Void, Named> REMOVE = Operation.delete(
                    "/volumes/{volume}",
                    Named.class,
                    "Remove a volume and all its data, or remove a volume snapshot. The volume must not be"
                            + " attached to a VM.")
            .forOperators();
    public static final Operation<Void, Moment[]> SNAPSHOTS = Operation.get(
                    "/volume-snapshots", Moment[].class, "List all volume snapshots, oldest first.")
            .forViewers();
    public static final Operation<Keep, Moment> SNAPSHOT = Operation.post(
                    "/volumes/{volume}/snapshots", Keep.class, Moment.class, "Create a snapshot of a volume.")
            .asJob()
            .forOperators();
    public static final Operation<Void, Moment> EXPORT = Operation.post(
                    "/volumes/{volume}/export",
                    Void.class,
                    Moment.class,
                    "Prepare a volume or volume snapshot for download, and return the id of the manifest that"
                            + " lists its chunks.")
            .asJob()
            .withDownloadGcHold();
    public static final Operation<Copies, Volume[]> CLONE = Operation.post(
                    "/volumes/{volume}/clones",
                    Copies.class,
                    Volume[].class,
                    "Create new volumes as clones of a volume or volume snapshot.")
            .asJob()
            .forOperators();
    public static final Operation<FromFile, Volume> IMPORT = Operation.post(
                    "/volumes/{volume}/import",
                    FromFile.class,
                    Volume.class,
                    "Create a volume from a directory, a tar file or an ext4 disk image.")
            .asJob()
            .forOperators();
    public static final Operation<GoBack, WentBack> RESET = Operation.post(
                    "/volumes/{volume}/reset",
                    GoBack.class,
                    WentBack.class,
                    "Reset a volume to its initial contents or to a snapshot.")
            .asJob()
            .forOperators();
    public static final Operation<Resize, Volume> RESIZE = Operation.post(
                    "/volumes/{volume}/resize", Resize.class, Volume.class, "Increase the size of a volume.")
            .asJob()
            .forOperators();

    public static final Operation<Update, Volume> UPDATE = Operation.post(
                    "/volumes/{volume}/update",
                    Update.class,
                    Volume.class,
                    "Make a volume replicated or local, or set its minimum of copies.")
            .asJob()
            .forOperators();

    private Volumes() {}

    /**
     * A named volume, as the API lists it.
     *
     * @param vms the names of the VMs that use it
     * @param durability {@code local} or {@code replicated}
     * @param copies the state of its replicas
     * @param deployment the deployment that it was created for; missing if none is recorded
     * @param deploymentRemoved true if that deployment was removed, and no later one of its name has used the volume; else missing
     */
    public record Volume(
            String name,
            String host,
            long sizeBytes,
            List<String> vms,
            @OneOf({"local", "replicated"}) String durability,
            CopyState copies,
            String deployment,
            Boolean deploymentRemoved) {}

    /**
     * The state of a volume's copies.
     *
     * @param state of a local volume {@code single} or {@code unavailable}; a replicated volume can also be {@code pending},
     *     {@code healthy}, {@code syncing} or {@code degraded}
     */
    public record CopyState(
            @OneOf({"single", "unavailable", "pending", "healthy", "syncing", "degraded"}) String state,
            String reason) {}

    /**
     * A request to create a volume.
     *
     * @param size a size such as 2GiB; missing for the default
     * @param host the name or id of the volume's host; missing for the node that receives the request
     * @param durability {@code local}, the default, or {@code replicated} for every VM that writes to the volume
     */
    public record Create(
            @Needed String name, String size, String host, @OneOf({"local", "replicated"}) String durability) {}

    /**
     * A volume snapshot: the contents of a volume at one point in time.
     *
     * @param name VOLUME@NAME for a stored snapshot
     * @param manifest the id of the manifest that lists its chunks
     * @param earlierVolume true for a snapshot of a volume that has been removed; else missing
     */
    public record Moment(String name, String made, long sizeBytes, String manifest, Boolean earlierVolume) {}

    /**
     * A request to create a volume snapshot.
     *
     * @param name the part after the at sign in VOLUME@NAME; missing for the next number
     */
    public record Keep(String name) {}

    /**
     * A request to clone a volume or volume snapshot.
     *
     * @param host the host of the clones; missing for the source volume's host or, if that is unavailable, the node
     *     that receives the request
     */
    public record Copies(@Needed List<String> names, String host) {}

    /**
     * A request to create a volume from a file or directory.
     *
     * @param path a path on the node's host
     * @param size missing for the size that the contents need
     * @param host missing for the node that receives the request
     * @param exactRoot true if the volume's root gets the owner and mode of the imported directory, and no lost+found
     */
    public record FromFile(@Needed String path, String size, String host, Boolean exactRoot) {
        /** A request for a volume whose root belongs to root. */
        public FromFile(String path, String size, String host) {
            this(path, size, host, null);
        }
    }

    /**
     * A request to reset a volume to an earlier state.
     *
     * @param to a snapshot; missing for the volume's initial contents
     * @param forget whether to discard the current contents instead of saving them as a snapshot
     */
    public record GoBack(String to, boolean forget) {}

    /**
     * The result of resetting a volume.
     *
     * @param kept the snapshot that holds the previous contents, or missing
     * @param earlierVolume true if the snapshot belongs to a volume that has been removed; else missing
     */
    public record WentBack(String name, String kept, Boolean earlierVolume) {}

    /** A request to grow a volume to a size such as 2GiB. */
    public record Resize(@Needed String size) {}

    /**
     * A request to change a volume. A missing field stays as it is.
     *
     * @param minCopies 1 to let flushes complete on a single host while no standby is in sync, or 2
     */
    public record Update(@OneOf({"local", "replicated"}) String durability, Integer minCopies) {}
}
