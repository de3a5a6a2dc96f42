package dev.stardust.ops.node.routes;

import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.api.JobTracker;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.api.input.UploadStore;
import dev.stardust.ops.cluster.ClusterSettings;
import dev.stardust.ops.cluster.ClusterStatus;
import dev.stardust.ops.cluster.DrainEstimates;
import dev.stardust.ops.cluster.HostDrains;
import dev.stardust.ops.cluster.HostList;
import dev.stardust.ops.cluster.MemoryUsage;
import dev.stardust.ops.cluster.Rebalancer;
import dev.stardust.ops.cluster.StorageService;
import dev.stardust.ops.cluster.TierService;
import dev.stardust.ops.cluster.backup.BackupCapture;
import dev.stardust.ops.cluster.backup.BackupRestorer;
import dev.stardust.ops.cluster.backup.BackupRunner;
import dev.stardust.ops.cluster.backup.BackupService;
import dev.stardust.ops.cluster.backup.BucketService;
import dev.stardust.ops.cluster.backup.RestoreChecks;
import dev.stardust.ops.cluster.backup.RestoreService;
import dev.stardust.ops.cluster.backup.ScheduleService;
import dev.stardust.ops.cluster.event.EventService;
import dev.stardust.ops.cluster.event.HostEventLogs;
import dev.stardust.ops.cluster.ingress.IngressService;
import dev.stardust.ops.cluster.overview.HistoryService;
import dev.stardust.ops.cluster.overview.OverviewService;
import dev.stardust.ops.cluster.overview.ProblemService;
import dev.stardust.ops.host.HostShutdown;
import dev.stardust.ops.host.JobProgress;
import dev.stardust.ops.host.Liveness;
import dev.stardust.ops.host.VmClient;
import dev.stardust.ops.host.disk.ImageLoader;
import dev.stardust.ops.host.disk.LargerDisks;
import dev.stardust.ops.node.member.Admission;
import dev.stardust.ops.node.member.EncryptionRuntime;
import dev.stardust.ops.node.member.HostRemoval;
import dev.stardust.ops.node.member.HostRemover;
import dev.stardust.ops.node.member.NodeRuntime;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.ops.workload.bundle.BundlePacker;
import dev.stardust.ops.workload.bundle.BundleReader;
import dev.stardust.ops.workload.bundle.BundleRunner;
import dev.stardust.ops.workload.deployment.DeploymentChanges;
import dev.stardust.ops.workload.deployment.DeploymentData;
import dev.stardust.ops.workload.deployment.DeploymentRestorer;
import dev.stardust.ops.workload.deployment.DeploymentService;
import dev.stardust.ops.workload.deployment.DeploymentSnapshotService;
import dev.stardust.ops.workload.deployment.DeploymentTeardown;
import dev.stardust.ops.workload.deployment.DeploymentViews;
import dev.stardust.ops.workload.deployment.PreviewKeys;
import dev.stardust.ops.workload.deployment.ProjectConverter;
import dev.stardust.ops.workload.deployment.RevisionHistory;
import dev.stardust.ops.workload.deployment.SpecResolver;
import dev.stardust.ops.workload.deployment.VmStarter;
import dev.stardust.ops.workload.effects.RemovalEffects;
import dev.stardust.ops.workload.effects.VmEffects;
import dev.stardust.ops.workload.expiry.ExpiryMonitor;
import dev.stardust.ops.workload.expiry.ExpiryService;
import dev.stardust.ops.workload.guest.GuestCommands;
import dev.stardust.ops.workload.guest.GuestConsole;
import dev.stardust.ops.workload.guest.GuestCopies;
import dev.stardust.ops.workload.guest.GuestSessions;
import dev.stardust.ops.workload.image.BaseService;
import dev.stardust.ops.workload.image.FileServerImage;
import dev.stardust.ops.workload.image.ImageCommitter;
import dev.stardust.ops.workload.image.ImageExporter;
import dev.stardust.ops.workload.image.ImageImports;
import dev.stardust.ops.workload.image.ImageService;
import dev.stardust.ops.workload.image.ImportUploads;
import dev.stardust.ops.workload.image.KernelImporter;
import dev.stardust.ops.workload.image.KernelService;
import dev.stardust.ops.workload.image.PublishedImages;
import dev.stardust.ops.workload.image.RegistryPuller;
import dev.stardust.ops.workload.image.UntrustedDownloads;
import dev.stardust.ops.workload.secret.SecretRolls;
import dev.stardust.ops.workload.secret.SecretService;
import dev.stardust.ops.workload.snapshot.SnapshotDiff;
import dev.stardust.ops.workload.snapshot.SnapshotService;
import dev.stardust.ops.workload.snapshot.VmCloner;
import dev.stardust.ops.workload.snapshot.VmRestorer;
import dev.stardust.ops.workload.vm.CheckpointService;
import dev.stardust.ops.workload.vm.GuestGcService;
import dev.stardust.ops.workload.vm.HardwareEdits;
import dev.stardust.ops.workload.vm.KernelChange;
import dev.stardust.ops.workload.vm.MemoryService;
import dev.stardust.ops.workload.vm.MigrationService;
import dev.stardust.ops.workload.vm.MoveViews;
import dev.stardust.ops.workload.vm.NetworkService;
import dev.stardust.ops.workload.vm.SecureBootService;
import dev.stardust.ops.workload.vm.VmResizer;
import dev.stardust.ops.workload.vm.VmService;
import dev.stardust.ops.workload.volume.VolumeCloner;
import dev.stardust.ops.workload.volume.VolumeContents;
import dev.stardust.ops.workload.volume.VolumeImporter;
import dev.stardust.ops.workload.volume.VolumeRestorer;
import dev.stardust.ops.workload.volume.VolumeService;
import dev.stardust.scheduler.actor.SchedulerClient;
import dev.stardust.scheduler.collect.Collector;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.guest.SecretStore;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.state.StateCache;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Creates the API's services, and gives each the components that it needs. The services outlive the {@link NodeRuntime}, so
 * they get suppliers that look up the current member at each call.
 */
public final class ServiceWiring {
    private final Settings settings;
    private final Supplier<NodeRuntime> node;

    private final Supplier<Identity> identity = current(NodeRuntime::identity);
    private final Supplier<StateCache> stateCache = current(NodeRuntime::stateCache);
    private final Supplier<RaftKvStore> kvStore = current(NodeRuntime::kvStore);
    private final Supplier<Liveness> liveness = current(NodeRuntime::liveness);
    private final Supplier<TlsStage> tlsStage = current(NodeRuntime::tlsStage);
    private final Supplier<Hosts> actors = current(NodeRuntime::hosts);
    private final Supplier<HostClient> hostClient = current(NodeRuntime::hostClient);
    private final Supplier<VmClient> vmClient = current(NodeRuntime::vmClient);
    private final Supplier<SchedulerClient> leader = current(NodeRuntime::leader);
    private final Supplier<SnapshotCoordinator> snapshots = current(NodeRuntime::snapshots);
    private final Supplier<ChunkNode> chunkNode = current(NodeRuntime::chunks);
    private final Supplier<BucketTier> bucketTier = current(NodeRuntime::buckets);
    private final Supplier<KeyWrapper> keys = current(NodeRuntime::keys);
    private final Supplier<SecretStore> secrets = current(NodeRuntime::secrets);
    private final Supplier<EncryptionRuntime> encryption = current(NodeRuntime::encryption);
    private final Supplier<ImageLoader> imageLoader = current(NodeRuntime::imageLoader);
    private final Supplier<Collector> collector =
            current(member -> member.maintenance().collector());
    private final Supplier<HostRemover> departures = current(HostRemover::new);
    private final Supplier<HostShutdown> shutdown = current(NodeRuntime::shutdown);
    private final Supplier<BackupRunner> backupRunner = current(ServiceWiring::backupRunner);
    private final Supplier<BackupRestorer.Factory> restorers = current(ServiceWiring::restorers);
    private final Supplier<RestoreChecks> restoreChecks = current(ServiceWiring::restoreChecks);
    private final Supplier<EventLog> eventLog =
            current(member -> member.maintenance().events());
    private final Supplier<FileExecutor> io = current(NodeRuntime::io);

    ServiceWiring(Settings settings, Supplier<NodeRuntime> node) {
        this.settings = settings;
        this.node = node;
    }

    private <T> Supplier<T> current(Function<NodeRuntime, T> component) {
        return () -> component.apply(node.get());
    }

    void addTo(Routes routes) {
        LargerDisks disks = new LargerDisks(settings.data(), stateCache, chunkNode);
        JobTracker jobs = routes.jobs();
        HttpAccess web = new HttpAccess(System.getenv(), settings.data());
        JobProgress progress = new JobProgress(stateCache, hostClient);
        UploadStore uploads = new UploadStore(() -> DataLayout.uploads(settings.data()));
        new UploadRoutes(uploads, new ImportUploads(uploads, stateCache)).addTo(routes);

        ImageImports imports = new ImageImports(settings, uploads, stateCache, chunkNode, io);
        new ImageRoutes(
                        new ImageService(stateCache),
                        imports,
                        new ImageCommitter(settings, stateCache, snapshots, chunkNode, jobs, imports),
                        progress)
                .addTo(routes);
        new RegistryRoutes(
                        new RegistryPuller(settings, stateCache, chunkNode, jobs, web, imports),
                        new ImageExporter(settings, uploads, stateCache, chunkNode, jobs, web),
                        new PublishedImages(
                                settings,
                                uploads,
                                stateCache,
                                chunkNode,
                                imageLoader,
                                io,
                                disks,
                                new UntrustedDownloads(disks),
                                jobs))
                .addTo(routes);
        new KernelRoutes(
                        new KernelService(stateCache),
                        new KernelImporter(settings, uploads, stateCache, chunkNode, io),
                        new KernelChange(stateCache, vmClient, chunkNode, io))
                .addTo(routes);

        VolumeContents contents = new VolumeContents(identity, stateCache, kvStore, snapshots);
        new VolumeRoutes(
                        new VolumeService(identity, stateCache, kvStore, hostClient, contents),
                        new VolumeImporter(settings, uploads, stateCache, chunkNode, io, contents),
                        new VolumeCloner(stateCache, contents),
                        new VolumeRestorer(stateCache, snapshots, contents),
                        progress)
                .addTo(routes);
        BackupService backups = new BackupService(bucketTier, backupRunner);
        new BucketRoutes(
                        jobs,
                        backups,
                        new ScheduleService(identity, stateCache, bucketTier),
                        new RestoreService(
                                identity, stateCache, kvStore, bucketTier, restorers, restoreChecks, eventLog, backups),
                        new BucketService(stateCache, bucketTier))
                .addTo(routes);

        VmService vms = vmService();
        MigrationService migrations = new MigrationService(identity, stateCache, actors, hostClient, leader, eventLog);
        MemoryService memory = new MemoryService(stateCache, vmClient);
        GuestSessions sessions = new GuestSessions(stateCache, hostClient);
        new VmRoutes(vms).addTo(routes);
        new ExpiryRoutes(new ExpiryService(stateCache)).addTo(routes);
        new DryRunRoutes(new VmEffects(stateCache, hostClient, vms), new RemovalEffects(stateCache)).addTo(routes);
        new NetworkRoutes(new NetworkService(stateCache, hostClient)).addTo(routes);
        new IngressRoutes(new IngressService(stateCache, keys, io)).addTo(routes);
        new MigrationRoutes(migrations).addTo(routes);
        new ResizeRoutes(new VmResizer(stateCache, leader, eventLog, io, new HardwareEdits(disks))).addTo(routes);
        new MemoryRoutes(memory, new CheckpointService(stateCache, memory, vms)).addTo(routes);
        new SecureBootRoutes(new SecureBootService(stateCache)).addTo(routes);
        new GuestGcRoutes(new GuestGcService(stateCache, vmClient)).addTo(routes);
        new GuestRoutes(new GuestConsole(stateCache, vmClient), new GuestCommands(sessions), new GuestCopies(sessions))
                .addTo(routes);

        SpecResolver resolver = new SpecResolver(identity, stateCache, hostClient, io, disks);
        VmStarter starter = new VmStarter(stateCache, hostClient, leader, snapshots, io, resolver, vms);
        DeploymentService deployments = new DeploymentService(
                stateCache,
                eventLog,
                resolver,
                starter,
                new FileServerImage(imports),
                migrations,
                new RevisionHistory(stateCache, hostClient));
        DeploymentViews views = new DeploymentViews(stateCache, vms);
        BundleReader bundles = new BundleReader(settings, stateCache, jobs, web);
        PreviewKeys previewKeys = new PreviewKeys(stateCache, keys, io);
        new DeploymentRoutes(
                        deployments,
                        views,
                        new DeploymentChanges(stateCache, deployments),
                        teardown(),
                        starter,
                        previewKeys)
                .addTo(routes);
        DeploymentSnapshotService wholeSnapshots = new DeploymentSnapshotService(stateCache, leader, snapshots);
        new DeploymentSnapshotRoutes(
                        wholeSnapshots,
                        new DeploymentRestorer(
                                stateCache, hostClient, leader, wholeSnapshots, resolver, views, previewKeys))
                .addTo(routes);
        new SecretRoutes(new SecretService(
                        stateCache, kvStore, secrets, io, uploads, new SecretRolls(stateCache, vms, deployments)))
                .addTo(routes);
        new SnapshotRoutes(
                        new SnapshotService(stateCache, snapshots, vms),
                        new VmRestorer(stateCache, snapshots, starter, vms),
                        new VmCloner(stateCache, snapshots, starter),
                        new SnapshotDiff(settings, stateCache, snapshots, chunkNode, jobs),
                        new BaseService(stateCache, hostClient),
                        progress)
                .addTo(routes);
        new BundleRoutes(
                        new BundlePacker(settings, stateCache, hostClient, snapshots, chunkNode, keys, io, jobs),
                        bundles,
                        new BundleRunner(
                                settings,
                                uploads,
                                stateCache,
                                hostClient,
                                leader,
                                snapshots,
                                chunkNode,
                                keys,
                                io,
                                bundles,
                                starter),
                        progress)
                .addTo(routes);

        ClusterSettings clusterSettings = new ClusterSettings(stateCache, kvStore);
        new ClusterRoutes(
                        new ClusterStatus(identity, stateCache, kvStore, liveness, tlsStage, chunkNode),
                        new HostList(stateCache, kvStore, liveness),
                        new Admission(stateCache, kvStore, encryption),
                        clusterSettings,
                        new MemoryUsage(stateCache, actors, current(NodeRuntime::memory)))
                .addTo(routes);
        new HostRoutes(
                        new HostDrains(stateCache, actors, hostClient),
                        new DrainEstimates(stateCache, actors, hostClient),
                        new HostRemoval(settings, departures, shutdown, jobs))
                .addTo(routes);
        new UpkeepRoutes(
                        new Rebalancer(stateCache, kvStore, hostClient, io, vms, migrations),
                        new StorageService(stateCache, actors, chunkNode, bucketTier, collector, jobs),
                        clusterSettings)
                .addTo(routes);
        new TierRoutes(new TierService(stateCache, actors)).addTo(routes);
        MoveViews moves = new MoveViews(stateCache, actors);
        HistoryService history = new HistoryService(stateCache, actors);
        new DashboardRoutes(
                        new OverviewService(identity, stateCache, liveness, vms, moves, history),
                        new ProblemService(stateCache, liveness, DashboardRoutes.requestsOf(routes)),
                        moves,
                        history,
                        new ProjectConverter(current(member -> NodeRuntime.temporary(settings))))
                .addTo(routes);
        new EventRoutes(new EventService(stateCache, new HostEventLogs(stateCache, actors))).addTo(routes);

        routes.dryRun(Deployments.DEPLOY, Deployments.PLAN)
                .dryRun(Deployments.KEEP_PLAN, Deployments.PLAN)
                .dryRun(Deployments.PLAN, Deployments.PLAN)
                .dryRun(Deployments.VALIDATE, Deployments.VALIDATE)
                .dryRun(Upkeep.REBALANCE, Upkeep.BALANCE);
    }

    /** A backup uses one member from start to finish, because its hold on garbage collection ends with that member. */
    public static BackupRunner backupRunner(NodeRuntime member) {
        return new BackupRunner(
                member.identity(),
                member.stateCache(),
                member.chunks(),
                member.buckets(),
                member.maintenance().events(),
                partial -> new BackupCapture(
                        member.stateCache(),
                        member.kvStore(),
                        member.hostClient(),
                        member.snapshots(),
                        volumeContents(member),
                        partial));
    }

    private DeploymentData deploymentData() {
        return new DeploymentData(
                stateCache,
                snapshots,
                new VolumeService(
                        identity,
                        stateCache,
                        kvStore,
                        hostClient,
                        new VolumeContents(identity, stateCache, kvStore, snapshots)),
                new NetworkService(stateCache, hostClient));
    }

    /** Returns what the removal of expired objects needs. */
    public static ExpiryMonitor.Services expiry(Settings settings, NodeRuntime member) {
        return new ExpiryMonitor.Services(
                member.stateCache(),
                member.maintenance().events(),
                () -> new ServiceWiring(settings, () -> member).teardown(),
                () -> new ServiceWiring(settings, () -> member).vmService());
    }

    private DeploymentTeardown teardown() {
        VmService vms = vmService();
        return new DeploymentTeardown(stateCache, vms, new DeploymentViews(stateCache, vms), deploymentData());
    }

    private VmService vmService() {
        return new VmService(stateCache, liveness, actors, hostClient, vmClient, leader);
    }

    private static BackupRestorer.Factory restorers(NodeRuntime member) {
        return (source, backup, only) -> new BackupRestorer(
                member.stateCache(),
                member.kvStore(),
                member.leader(),
                member.buckets(),
                restoreChecks(member),
                member.io(),
                volumeContents(member),
                source,
                backup,
                only);
    }

    private static RestoreChecks restoreChecks(NodeRuntime member) {
        return new RestoreChecks(
                member.stateCache(),
                member.hostClient(),
                member.chunks(),
                member.buckets(),
                new TierService(member::stateCache, member::hosts));
    }

    private static VolumeContents volumeContents(NodeRuntime member) {
        return new VolumeContents(member::identity, member::stateCache, member::kvStore, member::snapshots);
    }

    /** Returns a filter that applies no guards while the node is not a member. */
    static Routes.Around requestFilter(Supplier<Optional<NodeRuntime>> node) {
        GcHolds holds = new GcHolds();
        StateQuota quota = new StateQuota();
        return new Routes.Around() {
            @Override
            public <Q, A> CompletionStage<A> around(
                    Operation<Q, A> operation, Call<Q> call, Supplier<CompletionStage<A>> work) {
                NodeRuntime member = node.get().orElse(null);
                return member == null
                        ? work.get()
                        : new RequestFilter(
                                        member.stateCache(),
                                        member.kvStore(),
                                        member.liveness(),
                                        member.maintenance().events(),
                                        member.io(),
                                        holds,
                                        quota)
                                .around(operation, call, work);
            }
        };
    }
}
