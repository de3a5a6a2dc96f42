package dev.stardust.ops.resource;

import java.util.List;

/** Named volumes of the cluster. */
public final class Volumes {
    public static final Operation<Void, Volume[]> LIST = Operation.get("/volumes", Volume[].class, "The volumes.");
    public static final Operation<Void, Volume> GET = Operation.get("/volumes/{volume}", Volume.class, "A volume.");
    public static final Operation<Create, Volume> CREATE = Operation.post(
            "/volumes", Create.class, Volume.class, "Makes a volume; its disk is made when a VM uses it first.");
    public static final Operation<Void, Named> REMOVE = Operation.delete(
            "/volumes/{volume}", Named.class, "Removes a volume that no VM has, with all in it, or a snapshot of one.");
    public static final Operation<Void, Moment[]> SNAPSHOTS =
            Operation.get("/volume-snapshots", Moment[].class, "The snapshots of volumes, the oldest first.");
    public static final Operation<Keep, Moment> SNAPSHOT = Operation.post(
                    "/volumes/{volume}/snapshots", Keep.class, Moment.class, "Keeps what is in a volume now.")
            .asJob();
    public static final Operation<Void, Moment> EXPORT = Operation.post(
                    "/volumes/{volume}/export",
                    Void.class,
                    Moment.class,
                    "Tells what a volume as it is now, or a snapshot of one, is made of.")
            .asJob();
    public static final Operation<Copies, Volume[]> CLONE = Operation.post(
                    "/volumes/{volume}/clones",
                    Copies.class,
                    Volume[].class,
                    "Makes volumes that begin as another is now, or as a snapshot of one.")
            .asJob();
    public static final Operation<FromFile, Volume> IMPORT = Operation.post(
                    "/volumes/{volume}/import",
                    FromFile.class,
                    Volume.class,
                    "Makes a volume of a folder, a tar, or a disk that is an ext4.")
            .asJob();
    public static final Operation<GoBack, WentBack> RESET = Operation.post(
                    "/volumes/{volume}/reset",
                    GoBack.class,
                    WentBack.class,
                    "Takes a volume back to how it began, or to a snapshot.")
            .asJob();
    public static final Operation<Resize, Volume> RESIZE = Operation.post(
                    "/volumes/{volume}/resize", Resize.class, Volume.class, "Makes a volume larger.")
            .asJob();

    private Volumes() {}

    /**
     * A volume.
     *
     * @param vms names of the VMs that have it
     * @param durability {@code local} or {@code replicated}; missing from an older node
     * @param copies missing from an older node
     */
    public record Volume(
            String name, String host, long sizeBytes, List<String> vms, String durability, CopyState copies) {
        /** A volume as an older node describes it. */
        public Volume(String name, String host, long sizeBytes, List<String> vms) {
            this(name, host, sizeBytes, vms, null, null);
        }
    }

    /**
     * The state of a volume's copies.
     *
     * @param state of a local volume {@code single} or {@code unavailable}; of a replicated volume {@code pending}, {@code
     *     healthy}, {@code syncing} or {@code degraded}
     */
    public record CopyState(String state, String reason) {}

    /**
     * A volume to be made.
     *
     * @param size as people write it, for example 2GiB; missing for the usual one
     * @param host name or id of the host that is to have it; missing for the one that is asked
     * @param durability {@code local}, the default, or {@code replicated} for every VM that writes to the volume
     */
    public record Create(@Needed String name, String size, String host, String durability) {
        /** A local volume. */
        public Create(String name, String size, String host) {
            this(name, size, host, null);
        }
    }

    /**
     * What was in a volume at one moment.
     *
     * @param name of a snapshot VOLUME@NAME
     * @param manifest id of the chunk that tells its chunks
     * @param earlierVolume true for a snapshot of a volume that has been removed; else missing
     */
    public record Moment(String name, String made, long sizeBytes, String manifest, Boolean earlierVolume) {
        /** The content of a volume that exists. */
        public Moment(String name, String made, long sizeBytes, String manifest) {
            this(name, made, sizeBytes, manifest, null);
        }
    }

    /**
     * A snapshot to be made.
     *
     * @param name what comes behind the at sign; missing for the next number
     */
    public record Keep(String name) {}

    /**
     * Volumes to be made of another.
     *
     * @param host where; missing for where that is, or for the host that is asked if it is gone
     */
    public record Copies(@Needed List<String> names, String host) {}

    /**
     * What a volume is to be made of.
     *
     * @param path on the node's host
     * @param size missing for as much as that takes
     * @param host missing for the one that is asked
     */
    public record FromFile(@Needed String path, String size, String host) {}

    /**
     * Where a volume is to go back to.
     *
     * @param to a snapshot; missing for how it began
     * @param forget whether what is in it now is not kept as a snapshot
     */
    public record GoBack(String to, boolean forget) {}

    /**
     * A volume that went back.
     *
     * @param kept the snapshot of how it was before, or missing
     * @param earlierVolume true if the snapshot belongs to a volume that has been removed; else missing
     */
    public record WentBack(String name, String kept, Boolean earlierVolume) {
        /** A volume that was not reset to the snapshot of a removed volume. */
        public WentBack(String name, String kept) {
            this(name, kept, null);
        }
    }

    /** Its size from now on, as people write it. */
    public record Resize(@Needed String size) {}
}
