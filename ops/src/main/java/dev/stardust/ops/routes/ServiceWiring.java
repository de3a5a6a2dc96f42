package dev.stardust.ops.routes;

import dev.stardust.chunk.http.HttpAccess;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.registry.RaftRegistry;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.api.JobTracker;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.backup.BackupCapture;
import dev.stardust.ops.backup.BackupRestorer;
import dev.stardust.ops.backup.BackupRunner;
import dev.stardust.ops.backup.BackupService;
import dev.stardust.ops.backup.BucketService;
import dev.stardust.ops.backup.RestoreChecks;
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
import dev.stardust.ops.deployment.CloneExpiry;
import dev.stardust.ops.deployment.CloneRemoval;
import dev.stardust.ops.deployment.DeploymentChanges;
import dev.stardust.ops.deployment.DeploymentRestorer;
import dev.stardust.ops.deployment.DeploymentService;
import dev.stardust.ops.deployment.DeploymentSnapshotService;
import dev.stardust.ops.deployment.DeploymentTeardown;
import dev.stardust.ops.deployment.DeploymentViews;
import dev.stardust.ops.deployment.ProjectConverter;
import dev.stardust.ops.deployment.SpecResolver;
import dev.stardust.ops.deployment.VmStarter;
import dev.stardust.ops.disk.ImageLoader;
import dev.stardust.ops.disk.LargerDisks;
import dev.stardust.ops.event.EventService;
import dev.stardust.ops.event.HostEventLogs;
import dev.stardust.ops.guest.GuestCommands;
import dev.stardust.ops.guest.GuestConsole;
import dev.stardust.ops.guest.GuestCopies;
import dev.stardust.ops.guest.GuestSessions;
import dev.stardust.ops.host.HostShutdown;
import dev.stardust.ops.host.JobProgress;
import dev.stardust.ops.host.Liveness;
import dev.stardust.ops.host.VmClient;
import dev.stardust.ops.image.BaseService;
import dev.stardust.ops.image.FileServerImage;
import dev.stardust.ops.image.ImageCommitter;
import dev.stardust.ops.image.ImageExporter;
import dev.stardust.ops.image.ImageImports;
import dev.stardust.ops.image.ImageService;
import dev.stardust.ops.image.ImportUploads;
import dev.stardust.ops.image.KernelImporter;
import dev.stardust.ops.image.KernelService;
import dev.stardust.ops.image.PublishedImages;
import dev.stardust.ops.image.RegistryPuller;
import dev.stardust.ops.image.UntrustedDownloads;
import dev.stardust.ops.input.UploadStore;
import dev.stardust.ops.member.Departures;
import dev.stardust.ops.member.EncryptionRuntime;
import dev.stardust.ops.member.Identity;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.member.Settings;
import dev.stardust.ops.overview.HistoryService;
import dev.stardust.ops.overview.OverviewService;
import dev.stardust.ops.overview.ProblemService;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Operation;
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
import dev.stardust.scheduler.actor.Leader;
import dev.stardust.scheduler.collect.Collector;
import dev.stardust.scheduler.snapshot.SnapshotDesk;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.guest.SecretStore;
import dev.stardust.vm.layout.DataLayout;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Creates the API's services, and gives each the components that it needs. The services outlive the {@link Member}, so
 * they get suppliers that look up the current member at each call.
 */
public final class ServiceWiring {
    private final Settings settings;
    private final Supplier<Member> node;

    private final Supplier<Identity> identity = current(Member::identity);
    private final Supplier<Catalog> catalog = current(Member::catalog);
    private final Supplier<RaftRegistry> registry = current(Member::registry);
    private final Supplier<Liveness> liveness = current(Member::liveness);
    private final Supplier<TlsStage> tlsStage = current(Member::tlsStage);
    private final Supplier<Hosts> actors = current(Member::hosts);
    private final Supplier<HostDesk> hostDesk = current(Member::hostDesk);
    private final Supplier<VmClient> vmClient = current(Member::vmClient);
    private final Supplier<Leader> leader = current(Member::leader);
    private final Supplier<SnapshotDesk> snapshots = current(Member::snapshots);
    private final Supplier<ChunkNode> chunkNode = current(Member::chunks);
    private final Supplier<BucketTier> bucketTier = current(Member::buckets);
    private final Supplier<KeyWrapper> keys = current(Member::keys);
    private final Supplier<SecretStore> secrets = current(Member::secrets);
    private final Supplier<EncryptionRuntime> encryption = current(Member::encryption);
    private final Supplier<ImageLoader> imageLoader = current(Member::imageLoader);
    private final Supplier<Collector> collector =
            current(member -> member.keepers().collector());
    private final Supplier<Departures> departures = current(Departures::new);
    private final Supplier<HostShutdown> shutdown = current(Member::shutdown);
    private final Supplier<BackupRunner> backupRunner = current(ServiceWiring::backupRunner);
    private final Supplier<BackupRestorer.Factory> restorers = current(ServiceWiring::restorers);
    private final Supplier<RestoreChecks> restoreChecks = current(ServiceWiring::restoreChecks);
    private final Supplier<EventLog> eventLog =
            current(member -> member.keepers().events());
    private final Supplier<FileExecutor> io = current(Member::io);

    ServiceWiring(Settings settings, Supplier<Member> node) {
        this.settings = settings;
        this.node = node;
    }

    private <T> Supplier<T> current(Function<Member, T> component) {
        return () -> component.apply(node.get());
    }

    void addTo(Routes routes) {
        LargerDisks disks = new LargerDisks(settings.data(), catalog, chunkNode);
        JobTracker jobs = routes.jobs();
        HttpAccess web = new HttpAccess(System.getenv(), settings.data());
        JobProgress progress = new JobProgress(catalog, hostDesk);
        UploadStore uploads = new UploadStore(() -> DataLayout.uploads(settings.data()));
        new UploadRoutes(uploads, new ImportUploads(uploads, catalog)).addTo(routes);

        ImageImports imports = new ImageImports(settings, uploads, catalog, chunkNode, io);
        new ImageRoutes(
                        new ImageService(catalog),
                        imports,
                        new ImageCommitter(settings, catalog, snapshots, chunkNode, jobs, imports),
                        progress)
                .addTo(routes);
        new RegistryRoutes(
                        new RegistryPuller(settings, catalog, chunkNode, jobs, web, imports),
                        new ImageExporter(settings, uploads, catalog, chunkNode, jobs, web),
                        new PublishedImages(
                                settings,
                                uploads,
                                catalog,
                                chunkNode,
                                imageLoader,
                                io,
                                disks,
                                new UntrustedDownloads(disks),
                                jobs))
                .addTo(routes);
        new KernelRoutes(
                        new KernelService(catalog),
                        new KernelImporter(settings, uploads, catalog, chunkNode, io),
                        new KernelChange(catalog, vmClient, chunkNode, io))
                .addTo(routes);

        VolumeContents contents = new VolumeContents(identity, catalog, registry, snapshots);
        new VolumeRoutes(
                        new VolumeService(identity, catalog, registry, hostDesk, contents),
                        new VolumeImporter(settings, uploads, catalog, chunkNode, io, contents),
                        new VolumeCloner(catalog, contents),
                        new VolumeRestorer(catalog, snapshots, contents),
                        progress)
                .addTo(routes);
        BackupService backups = new BackupService(bucketTier, backupRunner);
        new BucketRoutes(
                        jobs,
                        backups,
                        new ScheduleService(identity, catalog, bucketTier),
                        new RestoreService(
                                identity, catalog, registry, bucketTier, restorers, restoreChecks, eventLog, backups),
                        new BucketService(catalog, bucketTier))
                .addTo(routes);

        VmService vms = vmService();
        MigrationService migrations = new MigrationService(identity, catalog, actors, hostDesk, leader, eventLog);
        MemoryService memory = new MemoryService(catalog, vmClient);
        GuestSessions sessions = new GuestSessions(catalog, hostDesk);
        new VmRoutes(vms).addTo(routes);
        new NetworkRoutes(new NetworkService(catalog, hostDesk)).addTo(routes);
        new MigrationRoutes(migrations).addTo(routes);
        new ResizeRoutes(new VmResizer(catalog, leader, eventLog, io, new HardwareEdits(disks))).addTo(routes);
        new MemoryRoutes(memory, new CheckpointService(catalog, memory, vms)).addTo(routes);
        new SecureBootRoutes(new SecureBootService(catalog)).addTo(routes);
        new GuestGcRoutes(new GuestGcService(catalog, vmClient)).addTo(routes);
        new GuestRoutes(new GuestConsole(catalog, vmClient), new GuestCommands(sessions), new GuestCopies(sessions))
                .addTo(routes);

        SpecResolver resolver = new SpecResolver(identity, catalog, hostDesk, io, disks);
        VmStarter starter = new VmStarter(catalog, hostDesk, leader, snapshots, io, resolver, vms);
        DeploymentService deployments =
                new DeploymentService(catalog, eventLog, resolver, starter, new FileServerImage(imports), migrations);
        DeploymentViews views = new DeploymentViews(catalog, vms);
        BundleReader bundles = new BundleReader(settings, catalog, jobs, web);
        new DeploymentRoutes(deployments, views, new DeploymentChanges(catalog, deployments), teardown(), starter)
                .addTo(routes);
        DeploymentSnapshotService wholeSnapshots = new DeploymentSnapshotService(catalog, leader, snapshots);
        new DeploymentSnapshotRoutes(
                        wholeSnapshots, new DeploymentRestorer(catalog, leader, wholeSnapshots, resolver, views))
                .addTo(routes);
        new SecretRoutes(new SecretService(
                        catalog, registry, secrets, io, uploads, new SecretRolls(catalog, vms, deployments)))
                .addTo(routes);
        new SnapshotRoutes(
                        new SnapshotService(catalog, snapshots, vms),
                        new VmRestorer(catalog, snapshots, starter, vms),
                        new VmCloner(catalog, snapshots, starter),
                        new SnapshotDiff(settings, catalog, snapshots, chunkNode, jobs),
                        new BaseService(catalog, hostDesk),
                        progress)
                .addTo(routes);
        new BundleRoutes(
                        new BundlePacker(settings, catalog, hostDesk, snapshots, chunkNode, keys, io, jobs),
                        bundles,
                        new BundleRunner(
                                settings, uploads, catalog, hostDesk, leader, snapshots, chunkNode, keys, io, bundles,
                                starter),
                        progress)
                .addTo(routes);

        ClusterSettings clusterSettings = new ClusterSettings(catalog, registry);
        new ClusterRoutes(
                        new ClusterStatus(identity, catalog, registry, liveness, tlsStage, chunkNode),
                        new HostList(catalog, registry, liveness),
                        new Admission(catalog, registry, encryption),
                        clusterSettings,
                        new MemoryUsage(catalog, actors, current(Member::memory)))
                .addTo(routes);
        new HostRoutes(
                        new HostDrains(catalog, actors, hostDesk),
                        new DrainEstimates(catalog, actors, hostDesk),
                        new HostRemoval(settings, departures, shutdown, jobs))
                .addTo(routes);
        new UpkeepRoutes(
                        new Rebalancer(catalog, registry, hostDesk, io, vms, migrations),
                        new StorageService(catalog, actors, chunkNode, bucketTier, collector, jobs),
                        clusterSettings)
                .addTo(routes);
        new TierRoutes(new TierService(catalog, actors)).addTo(routes);
        MoveViews moves = new MoveViews(catalog, actors);
        HistoryService history = new HistoryService(catalog, actors);
        new DashboardRoutes(
                        new OverviewService(identity, catalog, liveness, vms, moves, history),
                        new ProblemService(catalog, liveness, DashboardRoutes.requestsOf(routes)),
                        moves,
                        history,
                        new ProjectConverter(current(member -> Member.temporary(settings))))
                .addTo(routes);
        new EventRoutes(new EventService(catalog, new HostEventLogs(catalog, actors))).addTo(routes);

        routes.dryRun(Deployments.DEPLOY, Deployments.PLAN)
                .dryRun(Deployments.KEEP_PLAN, Deployments.PLAN)
                .dryRun(Deployments.PLAN, Deployments.PLAN)
                .dryRun(Deployments.VALIDATE, Deployments.VALIDATE)
                .dryRun(Upkeep.REBALANCE, Upkeep.BALANCE);
    }

    /** A backup uses one member from start to finish, because its hold on garbage collection ends with that member. */
    public static BackupRunner backupRunner(Member member) {
        return new BackupRunner(
                member.identity(),
                member.catalog(),
                member.chunks(),
                member.buckets(),
                member.keepers().events(),
                partial -> new BackupCapture(
                        member.catalog(),
                        member.registry(),
                        member.hostDesk(),
                        member.snapshots(),
                        volumeContents(member),
                        partial));
    }

    private CloneRemoval cloneRemoval() {
        return new CloneRemoval(
                catalog,
                snapshots,
                new VolumeService(
                        identity,
                        catalog,
                        registry,
                        hostDesk,
                        new VolumeContents(identity, catalog, registry, snapshots)),
                new NetworkService(catalog, hostDesk));
    }

    /** Returns what the removal of expired clones needs. */
    public static CloneExpiry.Services cloneExpiry(Settings settings, Member member) {
        return new CloneExpiry.Services(
                member.catalog(), member.keepers().events(), () -> new ServiceWiring(settings, () -> member)
                        .teardown());
    }

    private DeploymentTeardown teardown() {
        VmService vms = vmService();
        return new DeploymentTeardown(catalog, vms, new DeploymentViews(catalog, vms), cloneRemoval());
    }

    private VmService vmService() {
        return new VmService(catalog, liveness, actors, hostDesk, vmClient, leader);
    }

    private static BackupRestorer.Factory restorers(Member member) {
        return (source, backup, only) -> new BackupRestorer(
                member.catalog(),
                member.registry(),
                member.leader(),
                member.buckets(),
                restoreChecks(member),
                member.io(),
                volumeContents(member),
                source,
                backup,
                only);
    }

    private static RestoreChecks restoreChecks(Member member) {
        return new RestoreChecks(
                member.catalog(),
                member.hostDesk(),
                member.chunks(),
                member.buckets(),
                new TierService(member::catalog, member::hosts));
    }

    private static VolumeContents volumeContents(Member member) {
        return new VolumeContents(member::identity, member::catalog, member::registry, member::snapshots);
    }

    /** Returns a filter that applies no guards while the node is not a member. */
    static Routes.Around requestFilter(Supplier<Optional<Member>> node) {
        GcHolds holds = new GcHolds();
        StateQuota quota = new StateQuota();
        return new Routes.Around() {
            @Override
            public <Q, A> CompletionStage<A> around(
                    Operation<Q, A> operation, Call<Q> call, Supplier<CompletionStage<A>> work) {
                Member member = node.get().orElse(null);
                return member == null
                        ? work.get()
                        : new RequestFilter(
                                        member.catalog(),
                                        member.registry(),
                                        member.liveness(),
                                        member.keepers().events(),
                                        member.io(),
                                        holds,
                                        quota)
                                .around(operation, call, work);
            }
        };
    }
}
