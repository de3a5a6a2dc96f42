package dev.stardust.ops.resource;

import java.util.List;
import java.util.Map;

/** Files of VMs that are started over the cluster. Their name goes in the header {@code X-File-Name}. */
public final class Deployments {
    public static final Operation<String, Valid> VALIDATE =
            postFile("/deployments/validate", Valid.class, "Checks a file against the cluster.");
    public static final Operation<String, Plan> PLAN =
            postFile("/deployments/plan", Plan.class, "Tells what deploying a file would do to each VM.");
    public static final Operation<String, Plan> DEPLOY = postFile(
                    "/deployments",
                    Plan.class,
                    "Deploys a file; ?prune=true stops VMs that it has no more, ?fresh-disk=VM begins with a VM's images"
                            + " again, ?dry-run=true returns the plan and changes nothing.")
            .asJob();

    public static final Operation<String, Plan> KEEP_PLAN = postFile(
            "/plans",
            Plan.class,
            "Tells what deploying a file would do, with the options of that, and keeps it for an hour under an id.");
    public static final Operation<Void, Plan> APPLY = Operation.post(
                    "/plans/{plan}", Void.class, Plan.class, "Does just what a plan says, or nothing.")
            .asJob();
    public static final Operation<Void, Summary[]> LIST =
            Operation.get("/deployments", Summary[].class, "The deployments.");
    public static final Operation<Void, Details> GET =
            Operation.get("/deployments/{deployment}", Details.class, "One, with its VMs, files and quota.");
    public static final Operation<Scale, Plan> SCALE = Operation.post(
                    "/deployments/{deployment}/scale",
                    Scale.class,
                    Plan.class,
                    "Deploys its file with other counts; VMs that are too many are stopped.")
            .asJob();
    public static final Operation<Rollback, Plan> ROLL_BACK = Operation.post(
                    "/deployments/{deployment}/rollback",
                    Rollback.class,
                    Plan.class,
                    "Deploys an earlier file again; VMs that it has not are stopped.")
            .asJob();
    public static final Operation<Limits, Limits> QUOTA = Operation.post(
            "/deployments/{deployment}/quota",
            Limits.class,
            Limits.class,
            "Limits what a deployment may have, also before it is there; answers with its limits.");
    public static final Operation<Void, Named> REMOVE = Operation.delete(
                    "/deployments/{deployment}",
                    Named.class,
                    "Removes its VMs and its history; with ?force=true VMs that run, too. Volumes stay.")
            .withFlag("force")
            .asJob();

    private Deployments() {}

    private static <A> Operation<String, A> postFile(String path, Class<A> answer, String summary) {
        return Operation.post(path, String.class, answer, summary)
                .withFlag("prune")
                .withParameter("fresh-disk", String.class);
    }

    /** How many VMs a right file has. */
    public record Valid(int vms) {}

    /**
     * What is done to each VM.
     *
     * @param done how many are as they should be, while they are being made so
     * @param total of so many
     * @param vms how they are in the end
     * @param id of one that is kept
     * @param news the last things that a rolling update has done
     */
    public record Plan(
            String deployment,
            List<Change> changes,
            Integer done,
            Integer total,
            List<Vms.Vm> vms,
            String id,
            List<String> news) {
        /** One without news. */
        public Plan(String deployment, List<Change> changes, Integer done, Integer total, List<Vms.Vm> vms, String id) {
            this(deployment, changes, done, total, vms, id, null);
        }

        /** One that is not kept. */
        public Plan(String deployment, List<Change> changes, Integer done, Integer total, List<Vms.Vm> vms) {
            this(deployment, changes, done, total, vms, null);
        }
    }

    /**
     * A deployment.
     *
     * @param revision number of its present file; 0 if none is kept
     * @param wanted how many VMs that has, as it is scaled; {@code vms} are all that there are
     * @param upToDate how many of the wanted VMs run the wanted revision, or are stopped and will boot it
     * @param status {@code updating}, {@code rolling back} or {@code halted}; missing if no deploy is unfinished
     */
    public record Summary(
            String name,
            int vms,
            int running,
            long memoryMib,
            int revision,
            Integer wanted,
            Integer upToDate,
            String status) {
        /** A summary that does not compare revisions. */
        public Summary(String name, int vms, int running, long memoryMib, int revision, Integer wanted) {
            this(name, vms, running, memoryMib, revision, wanted, null, null);
        }

        /** As an older version tells it. */
        public Summary(String name, int vms, int running, long memoryMib, int revision) {
            this(name, vms, running, memoryMib, revision, null);
        }
    }

    /**
     * One with all about it.
     *
     * @param summary its line of the list; missing of an older version
     * @param failure why the last update rolls back or has halted; else missing
     * @param members the revision of each VM; missing of an older version
     */
    public record Details(
            String name,
            List<Vms.Vm> vms,
            List<Version> history,
            Limits quota,
            Summary summary,
            String failure,
            List<MemberRevision> members) {
        /** Details that do not compare revisions. */
        public Details(String name, List<Vms.Vm> vms, List<Version> history, Limits quota) {
            this(name, vms, history, quota, null, null, null);
        }
    }

    /**
     * The revision that a VM of a deployment runs.
     *
     * @param revision missing if it is unknown
     * @param state {@code up to date}, {@code out of date}, or {@code surplus} if the wanted revision does not have the VM
     * @param differences the fields that change at the VM's next boot
     */
    public record MemberRevision(String vm, Integer revision, String state, List<String> differences) {}

    /**
     * A file of it.
     *
     * @param counts in place of those in the file
     * @param text missing if it was too long to be kept
     */
    public record Version(int revision, String made, String note, Map<String, Integer> counts, String text) {}

    /** How many replicas entries of the file are to have, by their names. */
    public record Scale(Map<String, Integer> counts) {}

    /** To which revision; missing for the one before. */
    public record Rollback(Integer revision) {}

    /** The most that its VMs may be and have together: 0 for no limit, missing for as it is. */
    public record Limits(Integer vms, Long memoryMib) {}

    /**
     * What is done to a VM.
     *
     * @param change {@code new}, {@code same}, {@code restart}, {@code gone} or {@code stop}
     * @param differences what is new of it, in the words of deployment files
     * @param freshDisk whether it loses what it wrote to its disks
     * @param olderImage whether it keeps a disk whose image the file means no longer
     */
    public record Change(
            String vm, String change, String host, boolean freshDisk, boolean olderImage, List<String> differences) {}
}
