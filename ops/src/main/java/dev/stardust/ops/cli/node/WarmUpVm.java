package dev.stardust.ops.cli.node;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.resource.Vms;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * The VM that {@code stardust up} runs in the background, so that the user's first VM finds a cached boot and a running
 * worker. It is an ordinary {@code run -d --rm busybox true}, which the cluster removes after it has exited.
 */
final class WarmUpVm {
    static final String NAME = "stardust-warm-up";

    private WarmUpVm() {}

    /** Returns once the guest has begun to boot, because a start in progress would outlast {@link #remove}. Returns false if
     * the VM already exists. */
    static boolean start(ApiClient client) {
        if (exists(client)) {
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

    /** Removes the VM if it exists. Without its node, a booting guest would wait forever. */
    static void remove(ApiClient client) {
        try {
            if (exists(client) && client.get("/vms/" + NAME).path("remove").asBoolean()) {
                client.tree(Vms.REMOVE, null, "force=true", NAME);
            }
        } catch (CliException e) {
            // The cluster was faster, or removes the VM after the next 'up'.
        }
    }

    private static boolean exists(ApiClient client) {
        return Stream.of(client.ask(Vms.LIST, null)).anyMatch(vm -> vm.name().equals(NAME));
    }
}
