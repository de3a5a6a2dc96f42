package dev.stardust.ops.cli.bundle;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Vms;
import java.io.PrintWriter;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import picocli.CommandLine.Model.CommandSpec;

/** Prints which of a bundle's declarations {@code run} applies, or the commands that would apply them. */
public record BundleRunReport(CommandSpec run, NodeOptions node) {
    /** Returns the arguments after {@code run}. */
    public List<String> typed() {
        List<String> all = run.root().commandLine().getParseResult().originalArgs();
        return all.subList(all.indexOf(run.name()) + 1, all.size());
    }

    public void applied(String options) {
        print("stardust: "
                + (options.isEmpty() ? BundleDeclarations.OPTION + " has nothing to add" : "applying " + options));
    }

    /**
     * Requires a VM that has started. The bundle's author chooses the default name, so after a failed start the commands
     * could remove somebody else's VM.
     *
     * @param temporary whether the VM runs on a temporary node
     */
    public void notApplied(ApiClient client, BundleDeclarations declared, Plan started, boolean temporary) {
        print("stardust: not all declared ports and host directories were applied. To apply them, "
                + (temporary ? "press Ctrl-C and run:" : "replace the VM, which deletes its data:"));
        if (!temporary) {
            started.vms().forEach(vm -> printRemoval(client, vm.name()));
        }
        print("  " + declared.command(typed()));
    }

    private void printRemoval(ApiClient client, String vm) {
        printCommand("rm --force", List.of(vm));
        // The bundle has created these volumes, and cannot start again while they exist.
        List<String> volumes = new ArrayList<>();
        for (JsonNode mount : client.tree(Vms.GET, null, "", vm).path("volumes")) {
            if (mount.hasNonNull("name")) {
                volumes.add(mount.get("name").asText());
            }
        }
        if (!volumes.isEmpty()) {
            printCommand("volume rm", volumes);
        }
    }

    private void printCommand(String command, List<String> names) {
        print("  stardust " + command + " "
                + BundleDeclarations.line(Stream.concat(node.arguments().stream(), names.stream())));
    }

    private void print(String line) {
        PrintWriter err = run.commandLine().getErr();
        err.println(line);
        err.flush();
    }
}
