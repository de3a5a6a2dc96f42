package dev.stardust.ops.cli.docker;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.docker.container.GuestDefaults;
import dev.stardust.ops.cli.docker.container.WarmStatus;
import java.util.List;
import java.util.Map;

/**
 * Describes a running gateway.
 *
 * @param token a hash that identifies the gateway's token
 * @param containers the number of containers in each of Docker's states
 */
record GatewayStatus(
        long pid,
        String socket,
        String node,
        String token,
        GuestDefaults options,
        Map<String, Long> containers,
        List<WarmStatus.Snapshot> snapshots,
        List<WarmStatus.Start> starts) {
    static String tokenOf(ApiClient client) {
        return client.keyedHash("docker-api").substring(0, 16);
    }

    boolean prepares() {
        return snapshots.stream().anyMatch(snapshot -> snapshot.state().equals("preparing"));
    }
}
