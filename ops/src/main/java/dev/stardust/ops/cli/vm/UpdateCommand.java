package dev.stardust.ops.cli.vm;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.resource.Resizes;
import dev.stardust.ops.resource.Resizes.Resized;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(
        name = "update",
        mixinStandardHelpOptions = true,
        description = {
            "Change the vCPUs, memory or disk size of a VM without a restart.",
            "All values are totals. A stopped VM gets them at its next start."
        },
        footer = {"stardust update web --cpus 4 --memory 1GiB", "stardust update web --disk-size 20GiB"})
public final class UpdateCommand extends ResizeCommand {
    @Option(
            names = "--cpus",
            paramLabel = "N",
            converter = WholeCpus.class,
            description = "Set the number of virtual CPUs.")
    private Integer cpus;

    @Option(
            names = {"-m", "--memory"},
            paramLabel = "SIZE",
            description = "Set the guest's memory, such as 1GiB.")
    private String memory;

    @Option(
            names = "--socket",
            paramLabel = "N",
            description = "Add or remove the vCPUs on this socket, counted from 0 (default: balance the sockets).")
    private Integer socket;

    @Option(
            names = "--numa-node",
            paramLabel = "N",
            description =
                    "Add or remove the memory on this NUMA node, counted from 0 (default: add to node 0, remove from the last node first).")
    private Integer numaNode;

    @Option(
            names = "--disk-size",
            paramLabel = "SIZE",
            description = "Grow the root disk and its file system to this size, such as 20GiB.")
    private String diskSize;

    @Option(
            names = "--max-cpus",
            paramLabel = "N",
            description = "Set how many vCPUs the VM can get while it runs. The VM must be stopped.")
    private Integer maxCpus;

    @Option(
            names = "--max-memory",
            paramLabel = "SIZE",
            description = "Set how much memory the VM can get while it runs. The VM must be stopped.")
    private String maxMemory;

    @Override
    protected Resized fetch(ApiClient client) {
        return change(
                client,
                Resizes.UPDATE,
                new Resizes.Size(cpus, memory, socket, numaNode, diskSize, maxCpus, maxMemory, timeoutS));
    }

    @Override
    String summary(Resized result) {
        return vm + " has " + result.cpus() + (result.cpus() == 1 ? " vCPU and " : " vCPUs and ") + result.memoryMib()
                + " MiB of memory" + (diskSize == null ? "" : ", and a root disk of " + diskSize);
    }
}
