package dev.stardust.ops.resource;

import dev.stardust.ops.resource.Deployments.Plan;
import java.util.List;

/** The API operations on snapshots and clones of whole deployments. */
public final class DeploymentSnapshots {
    public static final Operation<Void, Snapshot[]> LIST = Operation.get(
                    "/deployment-snapshots", Snapshot[].class, "List the snapshots of all deployments, oldest first.")
            .forViewers();

    public static final Operation<Take, Snapshot> TAKE = Operation.post(
                    "/deployments/{deployment}/snapshots",
                    Take.class,
                    Snapshot.class,
                    "Save all VMs and volumes of a deployment at one point in time, while it keeps running.")
            .asJob()
            .forOperators();

    public static final Operation<Void, Named> REMOVE = Operation.delete(
                    "/deployments/{deployment}/snapshots/{number}",
                    Named.class,
                    "Remove a snapshot of a deployment. With ?force=true, also one that a VM would fail over from.")
            .withFlag("force")
            .forOperators();

    public static final Operation<Schedule, Schedule> SCHEDULE = Operation.post(
                    "/deployments/{deployment}/snapshot-schedule",
                    Schedule.class,
                    Schedule.class,
                    "Take snapshots of a deployment regularly. An interval of 0 stops the schedule.")
            .forOperators();

    public static final Operation<Restore, Plan> RESTORE = Operation.post(
                    "/deployments/{deployment}/restore",
                    Restore.class,
                    Plan.class,
                    "Restore a deployment's revision, VMs and volumes from one of its snapshots. Its current state is saved first.")
            .asJob()
            .forOperators();

    public static final Operation<Clone, Plan> CLONE = Operation.post(
                    "/deployments/{deployment}/clone",
                    Clone.class,
                    Plan.class,
                    "Start a copy of a deployment, or of one of its snapshots, with its own volumes, networks, ports and URLs.")
            .asJob()
            .forOperators();

    private DeploymentSnapshots() {}

    /**
     * A request for a snapshot.
     *
     * @param memory false to save only disks and volumes, as after a power cut
     */
    public record Take(Boolean memory, String message) {}

    /**
     * A schedule of snapshots.
     *
     * @param everyS the interval in seconds
     * @param keep the number of scheduled snapshots to keep
     */
    public record Schedule(@Needed Integer everyS, Integer keep, Boolean memory) {}

    /**
     * A request for a restore.
     *
     * @param snapshot the snapshot's number
     * @param forget true to discard the current state instead of saving it
     */
    public record Restore(@Needed Integer snapshot, Boolean forget) {}

    /**
     * A request for a clone.
     *
     * @param name the name of the new deployment
     * @param snapshot the number of the snapshot to copy; without it, a new one is taken
     * @param memory false to boot the VMs from their disks
     * @param ttlS the seconds after which the clone is removed with its volumes and networks
     * @param idleS the seconds without outside traffic after which all its VMs sleep
     * @param egress true to let the clone reach the outside as its file allows
     * @param ports mappings of the form {@code FILE_PORT=PORT}; other ports are mapped to free ones on loopback
     * @param publicUrls true to serve the clone's URLs without a key
     */
    public record Clone(
            @Needed String name,
            Integer snapshot,
            Boolean memory,
            Integer ttlS,
            Integer idleS,
            Boolean egress,
            List<String> ports,
            Boolean publicUrls) {}

    /**
     * One snapshot.
     *
     * @param name {@code DEPLOYMENT@NUMBER}
     * @param origin why it was taken
     * @param withMemory how many of its VMs resume their memory
     * @param addedBytes the bytes that its VMs added to the chunk store
     * @param pausedMs how long its VMs were paused at most
     * @param notes what it lacks
     */
    public record Snapshot(
            String name,
            String deployment,
            int number,
            String made,
            String message,
            @OneOf({"request", "schedule", "clone", "restore"}) String origin,
            int revision,
            List<String> vms,
            int withMemory,
            List<String> volumes,
            long addedBytes,
            long pausedMs,
            List<String> notes) {}
}
