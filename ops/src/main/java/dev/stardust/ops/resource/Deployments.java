package dev.stardust.ops.resource;

import dev.stardust.scheduler.request.VmChange;
import java.util.List;
import java.util.Map;

/**
 * The API operations for deployments: sets of VMs that a YAML file describes. The file's name is sent in the header
 * {@code X-File-Name}.
 */
public final class Deployments {
    public static final Operation<String, Valid> VALIDATE = postFile(
                    "/deployments/validate",
                    Valid.class,
                    "Validate a deployment file against the cluster, without deploying it.")
            .withoutAudit()
            .forOperators();
    public static final Operation<String, Plan> PLAN = postFile(
                    "/deployments/plan", Plan.class, "Report what deploying a file would do to each VM.")
            .withParameter("only", String[].class)
            .withoutAudit()
            .forOperators();
    public static final Operation<String, Plan> DEPLOY = postFile(
                    "/deployments",
                    Plan.class,
                    "Deploy a file. With ?prune=true, stop VMs that are no longer in it. With ?fresh-disk=VM,"
                            + " reset that VM's disks to its images. With ?name=NAME, deploy it under that name. With ?port=FILE_PORT=PORT, publish another host port. With ?scale=ENTRY=COUNT, replace a replica count. With ?dry-run=true, return the plan and change"
                            + " nothing. With ?fresh-disk=*, reset the disks of all its VMs. With ?only=ENTRY, change only that entry. With ?healthy=true, wait until the VMs have stayed healthy."
                            + " With ?unconfined=true, lift the confinement of a restored copy.")
            .withParameter("only", String[].class)
            .withFlag("healthy")
            .asJob()
            .forOperators();

    public static final Operation<String, Plan> KEEP_PLAN = postFile(
                    "/plans",
                    Plan.class,
                    "Report what deploying a file would do, and store that plan under an id for one hour. Takes"
                            + " the same options as POST /deployments.")
            .withoutAudit()
            .forOperators();
    public static final Operation<Void, Plan> APPLY = Operation.post(
                    "/plans/{plan}",
                    Void.class,
                    Plan.class,
                    "Apply a stored plan. Nothing is changed if the plan is out of date. With ?healthy=true, wait until the VMs have stayed healthy.")
            .withFlag("healthy")
            .asJob()
            .forOperators();
    public static final Operation<Void, Summary[]> LIST = Operation.get(
                    "/deployments", Summary[].class, "List all deployments.")
            .forViewers();
    public static final Operation<Void, Details> GET = Operation.get(
                    "/deployments/{deployment}",
                    Details.class,
                    "Return a deployment with its VMs, revision history and quota.")
            .forViewers();
    public static final Operation<Void, Route[]> URLS = Operation.get(
                    "/deployments/{deployment}/urls",
                    Route[].class,
                    "List the URLs of a deployment. Those of a private clone include its key.")
            .forOperators();
    public static final Operation<Scale, Plan> SCALE = Operation.post(
                    "/deployments/{deployment}/scale",
                    Scale.class,
                    Plan.class,
                    "Change the replica counts of a deployment. Surplus VMs are stopped. With ?healthy=true, wait until the VMs have stayed healthy.")
            .withFlag("healthy")
            .asJob()
            .forOperators();
    public static final Operation<Rollback, Plan> ROLL_BACK = Operation.post(
                    "/deployments/{deployment}/rollback",
                    Rollback.class,
                    Plan.class,
                    "Roll a deployment back to an earlier revision. VMs that are not in that revision are stopped. Without a revision, a held update is rolled back. With ?healthy=true, wait until the VMs have stayed healthy.")
            .withFlag("healthy")
            .asJob()
            .forOperators();
    public static final Operation<Void, Plan> PROMOTE = Operation.post(
                    "/deployments/{deployment}/promote",
                    Void.class,
                    Plan.class,
                    "Continue an update that is held after its canaries. With ?healthy=true, wait until the VMs have stayed healthy.")
            .withFlag("healthy")
            .asJob()
            .forOperators();
    public static final Operation<Void, Plan> STOP = Operation.post(
                    "/deployments/{deployment}/stop",
                    Void.class,
                    Plan.class,
                    "Shut down all VMs of a deployment, dependents first.")
            .asJob()
            .forOperators();
    public static final Operation<Void, Plan> START = Operation.post(
                    "/deployments/{deployment}/start",
                    Void.class,
                    Plan.class,
                    "Start all VMs of a deployment in the order of their dependencies, and run its jobs. With ?healthy=true, wait until the VMs have stayed healthy.")
            .withFlag("healthy")
            .asJob()
            .forOperators();
    public static final Operation<Limits, Limits> QUOTA = Operation.post(
            "/deployments/{deployment}/quota",
            Limits.class,
            Limits.class,
            "Set the quota of a deployment, which need not exist yet, and return the resulting limits.");
    public static final Operation<Void, Removed> REMOVE = Operation.delete(
                    "/deployments/{deployment}",
                    Removed.class,
                    "Remove a deployment with its VMs, one-off VMs and history. Running VMs require ?force=true."
                            + " With ?volumes=true, also remove its volumes, networks and snapshots.")
            .withFlag("force")
            .withFlag("volumes")
            .asJob()
            .forOperators();

    private Deployments() {}

    private static <A> Operation<String, A> postFile(String path, Class<A> answer, String summary) {
        return Operation.post(path, String.class, answer, summary)
                .withFlag("prune")
                .withFlag("unconfined")
                .withParameter("fresh-disk", String[].class)
                .withParameter("name", String.class)
                .withParameter("port", String[].class)
                .withParameter("scale", String[].class);
    }

    /** The result of validating a deployment file: the number of VMs in it. */
    public record Valid(int vms) {}

    /**
     * The plan, progress or result of a deploy: the change to each VM.
     *
     * @param done the number of VMs that have reached their target state, while the deploy runs
     * @param total the number of VMs that {@code done} counts towards
     * @param vms the final state of the VMs
     * @param id the id of a stored plan
     * @param news the latest steps of a rolling update
     * @param ports the ports that those VMs publish
     * @param routes the URLs of those VMs, or of the VMs of a planned file; missing if they have none
     */
    public record Plan(
            String deployment,
            List<Change> changes,
            Integer done,
            Integer total,
            List<Vms.Vm> vms,
            String id,
            List<String> news,
            List<PublishedPort> ports,
            List<Route> routes) {
        /** Creates a plan without ports and routes. */
        public Plan(
                String deployment,
                List<Change> changes,
                Integer done,
                Integer total,
                List<Vms.Vm> vms,
                String id,
                List<String> news) {
            this(deployment, changes, done, total, vms, id, news, null, null);
        }

        /** Creates a plan without rolling-update steps. */
        public Plan(String deployment, List<Change> changes, Integer done, Integer total, List<Vms.Vm> vms, String id) {
            this(deployment, changes, done, total, vms, id, null);
        }

        /** Creates a plan that is not stored. */
        public Plan(String deployment, List<Change> changes, Integer done, Integer total, List<Vms.Vm> vms) {
            this(deployment, changes, done, total, vms, null);
        }

        public Plan withVms(List<Vms.Vm> current, List<PublishedPort> published) {
            return new Plan(deployment, changes, done, total, current, id, news, published, routes);
        }

        public Plan withNews(List<String> latest) {
            return new Plan(deployment, changes, done, total, vms, id, latest, ports, routes);
        }

        public Plan withRoutes(List<Route> current) {
            return new Plan(deployment, changes, done, total, vms, id, news, ports, current.isEmpty() ? null : current);
        }
    }

    /**
     * A URL at which clients reach a service through the ingress.
     *
     * @param service the entry of the file, without the deployment's prefix
     * @param needsKey true for a private clone; otherwise missing
     * @param key that clone's key. Only {@code GET /deployments/NAME/urls} returns it, and includes it in {@code url}
     */
    public record Route(String service, String url, int guestPort, Boolean needsKey, String key) {}

    /**
     * A port at which clients reach a service.
     *
     * @param service the entry of the file, without the deployment's prefix
     * @param host the only host that has the port; missing if every host has it
     * @param address the address on which the host listens; missing if it is not known yet
     */
    public record PublishedPort(
            String service,
            String host,
            String address,
            int hostPort,
            int guestPort,
            @OneOf({"tcp", "udp"}) String protocol) {}

    /**
     * One row in the list of deployments.
     *
     * @param revision the current revision; 0 if no file is stored
     * @param running how many of the wanted VMs run or sleep
     * @param wanted the desired number of VMs after scaling, without jobs; {@code vms} counts all existing VMs
     * @param upToDate how many of the wanted VMs run the wanted revision, or are stopped and will boot it
     * @param status {@code updating}, {@code rolling back}, {@code halted}, {@code held}, {@code restoring} or {@code restore failed}; missing if no deploy is unfinished
     * @param failing the wanted VMs that are unhealthy, have crashed, or are lost or missing, and the failed jobs
     * @param cloneOf the snapshot that it is a clone of; missing for any other deployment
     * @param expires when a clone is removed, ISO 8601
     * @param copyOf the deployment whose backup was restored under this name; missing for any other deployment
     * @param confined whether such a copy is still confined
     * @param state the deployment's status, which every interface shows
     * @param cause why it is in that state, with the service and the reason; missing if it is ready
     * @param jobs the number of its jobs' VMs
     * @param surplus the number of its VMs that the wanted revision does not have
     */
    public record Summary(
            String name,
            int vms,
            int running,
            long memoryMib,
            int revision,
            Integer wanted,
            Integer upToDate,
            @OneOf({"updating", "rolling back", "halted", "held", "restoring", "restore failed"}) String status,
            Integer failing,
            String cloneOf,
            String expires,
            String copyOf,
            Boolean confined,
            @OneOf({"ready", "updating", "degraded", "failed", "stopped"}) String state,
            String cause,
            Integer jobs,
            Integer surplus) {}

    /**
     * A deployment with its VMs, revision history and quota.
     *
     * @param summary its row in the list
     * @param failure why the last update is rolling back or has halted; else missing
     * @param members the revision of each VM
     * @param counts the current number of replicas of each entry that can be scaled
     * @param previous the revision that a rollback without a number deploys; missing if there is none
     * @param ports the ports that the VMs of the current revision publish
     * @param snapshotSchedule missing if it has none
     * @param routes the URLs of the VMs of the current revision
     */
    public record Details(
            String name,
            List<Vms.Vm> vms,
            List<Version> history,
            Limits quota,
            Summary summary,
            String failure,
            List<MemberRevision> members,
            Map<String, Integer> counts,
            Integer previous,
            List<PublishedPort> ports,
            DeploymentSnapshots.Schedule snapshotSchedule,
            List<Route> routes) {}

    /**
     * The revision that a VM of a deployment runs.
     *
     * @param revision missing if it is unknown
     * @param state {@code up to date}, {@code out of date}, or {@code surplus} if the wanted revision does not have the VM
     * @param differences the fields that change at the VM's next boot
     */
    public record MemberRevision(
            String vm,
            Integer revision,
            @OneOf({"up to date", "out of date", "surplus"}) String state,
            List<String> differences) {}

    /**
     * One revision in the history of a deployment.
     *
     * @param counts replica counts that override those in the file
     * @param text the deployment file, with those counts unless they are 0; missing if it was too large to store
     * @param options the options of the deploy that replaced values of the file, such as {@code --name staging}; missing if there were none
     * @param outcome {@code failed} if its deploy has halted, or if a service had crashed or was unhealthy at the end of its time as the current revision
     * @param cause why it has failed, was rolled back or was replaced; else missing
     * @param changes its differences from the previous revision, without the values of variables or secrets; missing if they were not recorded
     * @param by who deployed it; missing if that was not recorded
     */
    public record Version(
            int revision,
            String made,
            String note,
            Map<String, Integer> counts,
            String text,
            String options,
            @OneOf({"deployed", "updating", "failed", "rolled back", "replaced"}) String outcome,
            String cause,
            List<String> changes,
            String by) {}

    /**
     * The result of removing a deployment.
     *
     * @param kept which of its volumes, networks and snapshots were kept, and why; missing unless their removal was requested
     */
    public record Removed(String name, List<String> kept) {}

    /** A request to scale a deployment: the replica count for each named entry of its file. */
    public record Scale(Map<String, Integer> counts) {}

    /** A request to roll a deployment back. Without a revision, the previous one is used. */
    public record Rollback(Integer revision) {}

    /**
     * The quota of a deployment: its maximum number of VMs and their total memory. 0 means no limit, and a missing
     * field keeps the current limit.
     */
    public record Limits(Integer vms, Long memoryMib) {}

    /**
     * The change that a deploy makes to one VM.
     *
     * @param change {@code new}, {@code same}, {@code live}, {@code restart}, {@code gone} or {@code stop}
     * @param differences the fields that change, named as in deployment files
     * @param freshDisk whether the VM's disks are replaced
     * @param olderImage whether the VM keeps a disk from an image that the file no longer refers to
     * @param needsRestart the reason for each field that cannot change live; missing unless the size or devices of a
     *     running Linux VM change
     * @param drift the fields that differ from the file because of {@code update} or {@code device}; missing if there
     *     are none
     * @param warning which limits the host cannot enforce on a container, or null
     * @param savesDisk true if the replaced disks are kept as a snapshot; otherwise missing
     * @param stopped true if the VM was surplus and stopped before the deploy, whose change is then {@code gone}; otherwise missing
     */
    public record Change(
            String vm,
            @OneOf(
                            constants = VmChange.Kind.class,
                            value = {"live"})
                    String change,
            String host,
            boolean freshDisk,
            boolean olderImage,
            List<String> differences,
            Map<String, String> needsRestart,
            List<String> drift,
            String warning,
            Boolean savesDisk,
            Boolean stopped) {}
}
