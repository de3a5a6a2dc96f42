package dev.stardust.ops.cli;

import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Option;

/** How a deployment file treats VMs that are there. */
final class FileOptions {
    @Option(
            names = "--prune",
            description = "stop the deployment's VMs that the file has no more; their disks are kept")
    private boolean prune;

    @Option(
            names = "--fresh-disk",
            paramLabel = "VM",
            split = ",",
            description = "start this VM of the file with the disks of its images again; what it wrote is lost")
    private List<String> freshDisks = List.of();

    String query() {
        List<String> options = new ArrayList<>();
        if (prune) {
            options.add("prune=true");
        }
        freshDisks.forEach(vm -> options.add("fresh-disk=" + ApiClient.escape(vm)));
        return String.join("&", options);
    }
}
