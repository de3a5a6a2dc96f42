package dev.stardust.ops.routes;

import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.ops.api.JobTracker;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.backup.BackupService;
import dev.stardust.ops.backup.BucketService;
import dev.stardust.ops.backup.RestoreService;
import dev.stardust.ops.backup.ScheduleService;
import dev.stardust.ops.bundle.BundlePacker;
import dev.stardust.ops.bundle.BundleReader;
import dev.stardust.ops.bundle.BundleRunner;
import dev.stardust.ops.cluster.Admission;
import dev.stardust.ops.cluster.ClusterSettings;
import dev.stardust.ops.cluster.ClusterStatus;
import dev.stardust.ops.cluster.DrainEstimates;
import dev.stardust.ops.cluster.HostDrains;
import dev.stardust.ops.cluster.HostList;
import dev.stardust.ops.cluster.HostRemoval;
import dev.stardust.ops.cluster.MemoryUsage;
import dev.stardust.ops.cluster.Rebalancer;
import dev.stardust.ops.cluster.StorageService;
import dev.stardust.ops.cluster.TierService;
import dev.stardust.ops.deployment.DeploymentChanges;
import dev.stardust.ops.deployment.DeploymentService;
import dev.stardust.ops.deployment.DeploymentViews;
import dev.stardust.ops.deployment.ProjectConverter;
import dev.stardust.ops.deployment.SpecResolver;
import dev.stardust.ops.deployment.VmStarter;
import dev.stardust.ops.event.EventService;
import dev.stardust.ops.event.HostEventLogs;
import dev.stardust.ops.guest.GuestCommands;
import dev.stardust.ops.guest.GuestConsole;
import dev.stardust.ops.guest.GuestCopies;
import dev.stardust.ops.guest.GuestSessions;
import dev.stardust.ops.image.BaseService;
import dev.stardust.ops.image.ImageCommitter;
import dev.stardust.ops.image.ImageExporter;
import dev.stardust.ops.image.ImageImports;
import dev.stardust.ops.image.ImageService;
import dev.stardust.ops.image.ImportUploads;
import dev.stardust.ops.image.KernelImporter;
import dev.stardust.ops.image.KernelService;
import dev.stardust.ops.image.PublishedImages;
import dev.stardust.ops.image.RegistryPuller;
import dev.stardust.ops.input.UploadStore;
import dev.stardust.ops.member.LargerDisks;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.member.Settings;
import dev.stardust.ops.overview.HistoryService;
import dev.stardust.ops.overview.OverviewService;
import dev.stardust.ops.overview.ProblemService;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.ops.secret.SecretRolls;
import dev.stardust.ops.secret.SecretService;
import dev.stardust.ops.snapshot.SnapshotDiff;
import dev.stardust.ops.snapshot.SnapshotService;
import dev.stardust.ops.snapshot.VmCloner;
import dev.stardust.ops.snapshot.VmRestorer;
import dev.stardust.ops.vm.CheckpointService;
import dev.stardust.ops.vm.GuestGcService;
import dev.stardust.ops.vm.HardwareEdits;
import dev.stardust.ops.vm.KernelChange;
import dev.stardust.ops.vm.MemoryService;
import dev.stardust.ops.vm.MigrationService;
import dev.stardust.ops.vm.MoveViews;
import dev.stardust.ops.vm.NetworkService;
import dev.stardust.ops.vm.SecureBootService;
import dev.stardust.ops.vm.VmResizer;
import dev.stardust.ops.vm.VmService;
import dev.stardust.ops.volume.VolumeCloner;
import dev.stardust.ops.volume.VolumeContents;
import dev.stardust.ops.volume.VolumeImporter;
import dev.stardust.ops.volume.VolumeRestorer;
import dev.stardust.ops.volume.VolumeService;
import dev.stardust.vm.layout.DataLayout;
import java.util.Optional;
import java.util.function.Supplier;

/** Registers the handlers of all API operations that require the node to be in a cluster. */
public final class MemberRoutes {
    private MemberRoutes() {}

    /** Registers the handlers. {@code node} must throw an error for the user while the node is in no cluster. */
    public static void addTo(Routes routes, Settings settings, Supplier<Member> node) {
        JobTracker jobs = routes.jobs();
        HttpAccess web = new HttpAccess(System.getenv(), settings.data());
        UploadStore uploads = new UploadStore(() -> DataLayout.uploads(settings.data()));
        new UploadRoutes(uploads, new ImportUploads(uploads, node)).addTo(routes);

        ImageImports imports = new ImageImports(settings, uploads, node);
        new ImageRoutes(new ImageService(node), imports, new ImageCommitter(settings, node, jobs, imports))
                .addTo(routes);
        new RegistryRoutes(
                        new RegistryPuller(settings, node, jobs, web, imports),
                        new ImageExporter(settings, uploads, node, jobs, web),
                        new PublishedImages(settings, uploads, node, jobs))
                .addTo(routes);
        new KernelRoutes(new KernelService(node), new KernelImporter(settings, uploads, node), new KernelChange(node))
                .addTo(routes);

        VolumeContents contents = new VolumeContents(node);
        new VolumeRoutes(
                        new VolumeService(node, contents),
                        new VolumeImporter(settings, uploads, node, contents),
                        new VolumeCloner(node, contents),
                        new VolumeRestorer(node, contents))
                .addTo(routes);
        BackupService backups = new BackupService(node);
        new BucketRoutes(
                        jobs,
                        backups,
                        new ScheduleService(node),
                        new RestoreService(node, backups),
                        new BucketService(node))
                .addTo(routes);

        VmService vms = new VmService(node);
        MigrationService migrations = new MigrationService(node);
        MemoryService memory = new MemoryService(node);
        GuestSessions sessions = new GuestSessions(node);
        new VmRoutes(vms).addTo(routes);
        new NetworkRoutes(new NetworkService(node)).addTo(routes);
        new MigrationRoutes(migrations).addTo(routes);
        new ResizeRoutes(new VmResizer(node, new HardwareEdits(new LargerDisks(node)))).addTo(routes);
        new MemoryRoutes(memory, new CheckpointService(memory, vms)).addTo(routes);
        new SecureBootRoutes(new SecureBootService(node)).addTo(routes);
        new GuestGcRoutes(new GuestGcService(node)).addTo(routes);
        new GuestRoutes(new GuestConsole(node), new GuestCommands(sessions), new GuestCopies(sessions)).addTo(routes);

        SpecResolver resolver = new SpecResolver(node, new LargerDisks(node));
        VmStarter starter = new VmStarter(node, resolver, vms);
        DeploymentService deployments = new DeploymentService(node, resolver, starter);
        DeploymentViews views = new DeploymentViews(node, vms);
        BundleReader bundles = new BundleReader(settings, node, jobs, web);
        new DeploymentRoutes(deployments, views, new DeploymentChanges(node, vms, deployments, views), starter)
                .addTo(routes);
        new SecretRoutes(new SecretService(node, uploads, new SecretRolls(node, vms, deployments))).addTo(routes);
        new SnapshotRoutes(
                        new SnapshotService(node, vms),
                        new VmRestorer(node, starter, vms),
                        new VmCloner(node, starter),
                        new SnapshotDiff(settings, node, jobs),
                        new BaseService(node))
                .addTo(routes);
        new BundleRoutes(
                        new BundlePacker(settings, node, jobs),
                        bundles,
                        new BundleRunner(settings, uploads, node, bundles, starter))
                .addTo(routes);

        ClusterSettings clusterSettings = new ClusterSettings(node);
        new ClusterRoutes(
                        new ClusterStatus(node),
                        new HostList(node),
                        new Admission(node),
                        clusterSettings,
                        new MemoryUsage(node))
                .addTo(routes);
        new HostRoutes(new HostDrains(node), new DrainEstimates(node), new HostRemoval(settings, node, jobs))
                .addTo(routes);
        new UpkeepRoutes(new Rebalancer(node, vms, migrations), new StorageService(node, jobs), clusterSettings)
                .addTo(routes);
        new TierRoutes(new TierService(node)).addTo(routes);
        MoveViews moves = new MoveViews(node);
        HistoryService history = new HistoryService(node);
        new DashboardRoutes(
                        new OverviewService(node, vms, moves, history),
                        new ProblemService(node, DashboardRoutes.requestsOf(routes)),
                        moves,
                        history,
                        new ProjectConverter(settings, node))
                .addTo(routes);
        new EventRoutes(new EventService(node, new HostEventLogs(node))).addTo(routes);

        routes.dryRun(Deployments.DEPLOY, Deployments.PLAN)
                .dryRun(Deployments.KEEP_PLAN, Deployments.PLAN)
                .dryRun(Deployments.PLAN, Deployments.PLAN)
                .dryRun(Deployments.VALIDATE, Deployments.VALIDATE)
                .dryRun(Upkeep.REBALANCE, Upkeep.BALANCE);
    }

    /**
     * Installs the request filter for audit events, quorum checks and garbage collection holds. It only acts while the
     * node is a member.
     */
    public static void witness(Routes routes, Supplier<Optional<Member>> node) {
        routes.through(new RequestFilter(node));
    }
}
