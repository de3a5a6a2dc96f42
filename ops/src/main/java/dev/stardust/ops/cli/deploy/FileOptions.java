package dev.stardust.ops.cli.deploy;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.scheduler.request.DeployOptions;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Option;

/** Options of {@code deploy} and {@code plan} that control what happens to existing VMs. */
final class FileOptions {
    @Option(
            names = "--prune",
            description = "Stop the deployment's VMs that are no longer in the file. Their disks are kept.")
    private boolean prune;

    @Option(
            names = "--fresh-disk",
            paramLabel = "VM",
            split = ",",
            description =
                    "Recreate this VM's disks from their images. The old disks become a snapshot, unless the VM has 'recreate: true', as Compose services do."
                            + " Repeatable.")
    private List<String> freshDisks = List.of();

    @Option(
            names = "--force-recreate",
            description = "Restart every VM with new disks, as Docker recreates containers. Volumes are kept.")
    private boolean recreates;

    @Option(
            names = "--unconfined",
            description =
                    "Lift the confinement of a deployment that was restored with 'cluster restore --as'. From then on, it has the ports, networks, egress and scheduled jobs of its file.")
    private boolean unconfined;

    String query() {
        List<String> options = new ArrayList<>();
        if (prune) {
            options.add("prune=true");
        }
        if (unconfined) {
            options.add("unconfined=true");
        }
        if (recreates) {
            options.add("fresh-disk=" + ApiClient.escape(DeployOptions.ALL_VMS));
        }
        freshDisks.forEach(vm -> options.add("fresh-disk=" + ApiClient.escape(vm)));
        return String.join("&", options);
    }
}
