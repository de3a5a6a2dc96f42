package dev.stardust.ops.cli.node;

import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.resource.Vms;
import java.util.List;
import java.util.Map;

/**
 * The VM that {@code stardust up} runs in the background, so that the user's first VM finds a cached boot and a running
 * worker. It is an ordinary {@code run -d --rm busybox true}, which the cluster removes after it has exited.
 */
final class WarmUpVm {
    static final String NAME = "stardust-warm-up";

    private static final int START_WAIT_S = 20;

    private WarmUpVm() {}

    /** Returns once the guest boots. Returns false if the cluster has VMs, which may need the capacity. */
    static boolean start(ApiClient client) {
        if (client.ask(Vms.LIST, null).length > 0) {
            return false;
        }
        // A cached boot fits only VMs with the same memory and networks, so these are the defaults of 'run'.
        Map<String, Object> vm = Map.of(
                "name",
                NAME,
                "image",
                UpCommand.IMAGE,
                "memory",
                "256MiB",
                "networks",
                List.of(Map.of("type", "nat")),
                "command",
                List.of("true"),
                "remove",
                true);
        var unused = Jobs.await(client, client.post("/vms", vm), "", job -> {});
        return true;
    }

    /**
     * Removes the VM, because a booting guest would wait forever without its node. Returns false if it is a user's VM of
     * the same name.
     */
    static boolean remove(ApiClient client) {
        String path = "/vms/" + NAME;
        try {
            if (!client.get(path).path("remove").asBoolean()) {
                return false;
            }
            // The removal of a starting VM returns at once, and the node would stop before it has finished.
            RetryPolicy.POLL
                    .withinSeconds(START_WAIT_S)
                    .await(() -> !client.get(path).path("state").asText().equals("starting"));
            client.tree(Vms.REMOVE, null, "force=true", NAME);
        } catch (CliException e) {
            if (e.exitCode() != CliException.NOT_FOUND) {
                throw e;
            }
        }
        return true;
    }
}
