package dev.stardust.ops.routes;

import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.member.Settings;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.vm.layout.DataLayout;
import java.util.Optional;
import java.util.function.Supplier;

/** Registers the handlers of all API operations that require the node to be in a cluster. */
public final class MemberRoutes {
    private MemberRoutes() {}

    /** Registers the handlers. {@code node} must throw an error for the user while the node is in no cluster. */
    public static void addTo(Routes routes, Settings settings, Supplier<Member> node) {
        new ClusterRoutes(node).addTo(routes);
        new HostRoutes(settings, node).addTo(routes);
        UploadStore uploads = new UploadStore(() -> DataLayout.uploads(settings.data()));
        new UploadRoutes(uploads, node).addTo(routes);
        ImageRoutes images = new ImageRoutes(settings, uploads, node);
        images.addTo(routes);
        new CommitRoutes(settings, node, images).addTo(routes);
        new RegistryRoutes(settings, uploads, node, images).addTo(routes);
        new DistributionRoutes(settings, uploads, node).addTo(routes);
        new KernelRoutes(settings, uploads, node).addTo(routes);
        new SecureBootRoutes(node).addTo(routes);
        new BaseRoutes(node).addTo(routes);
        new BucketRoutes(node).addTo(routes);
        new VolumeRoutes(node).addTo(routes);
        VmRoutes vms = new VmRoutes(node);
        vms.addTo(routes);
        new ResizeRoutes(node).addTo(routes);
        new MemoryRoutes(node, vms).addTo(routes);
        new GuestGcRoutes(node).addTo(routes);
        new TierRoutes(node).addTo(routes);
        new StatsRoutes(node).addTo(routes);
        DeploymentRoutes deployments = new DeploymentRoutes(node, vms);
        deployments.addTo(routes);
        VmRestorer restorer = new VmRestorer(node, deployments::start, vms::reboot);
        new SnapshotRoutes(node, vms, restorer, new VmCloner(node, deployments::start)).addTo(routes);
        new DiffRoutes(settings, node).addTo(routes);
        new VolumeContentRoutes(settings, uploads, node).addTo(routes);
        new BundleRoutes(settings, uploads, node, deployments).addTo(routes);
        MigrationRoutes migrations = new MigrationRoutes(node);
        migrations.addTo(routes);
        new HistoryRoutes(node, vms, deployments).addTo(routes);
        new UpkeepRoutes(node, vms, migrations).addTo(routes);
        new EventRoutes(node).addTo(routes);
        new GuestRoutes(node).addTo(routes);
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
