package dev.stardust.ops.cli.vm;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.support.StoppedStates;
import dev.stardust.ops.resource.Vms;

/** Completes the exit of a VM's main command, so that the user's next command finds the VM stopped or removed. */
public final class VmExit {

    /** Longer than a guest may take to shut down. Only another attached client that does not read can delay it more. */
    private static final RetryPolicy EXIT_WAIT = RetryPolicy.everyMs(20).withinSeconds(15);

    private VmExit() {}

    /** Waits until a VM whose main command has exited or was killed has stopped, and removes it if it has --rm. */
    public static void await(ApiClient client, String vm) {
        Retry retry = EXIT_WAIT.start();
        try {
            JsonNode shown = client.tree(Vms.GET, null, "", vm);
            JsonNode id = shown.path("id");
            while (isStopping(shown) && retry.pause()) {
                shown = client.tree(Vms.GET, null, "", vm);
                if (!shown.path("id").equals(id)) {
                    return;
                }
            }
            if (StoppedStates.has(shown.path("state").asText())) {
                removeIfAutomatic(client, vm, shown);
            }
        } catch (CliException e) {
            // The command's result is known, so a VM that is gone or a node that is unreachable must not replace it.
            return;
        }
    }

    /** A running VM with a restart policy may be in its next run already. */
    private static boolean isStopping(JsonNode vm) {
        String state = vm.path("state").asText();
        return state.equals("stopping") || (state.equals("running") && !vm.has("restart"));
    }

    /** Frees the name of a stopped VM that has --rm at once. If that fails, the cluster removes the VM later. */
    static void removeIfAutomatic(ApiClient client, String vm, JsonNode shown) {
        if (!shown.path("remove").asBoolean()) {
            return;
        }
        try {
            client.tree(Vms.REMOVE, null, "", vm);
        } catch (CliException e) {
            // The caller has succeeded. The VM may be gone already, or the cluster may have no quorum.
            return;
        }
    }
}
