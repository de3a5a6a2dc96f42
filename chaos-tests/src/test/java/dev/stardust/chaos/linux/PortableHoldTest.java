package dev.stardust.chaos.linux;

import static dev.stardust.chaos.linux.HeldStartChecks.VM;
import static dev.stardust.chaos.linux.HeldStartChecks.assertRefused;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.resource.Vms;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Starts a VM whose main command waits for a release. */
@Tag("linux-portable")
@Timeout(400)
@ExtendWith(PortableNodes.Pair.class)
class PortableHoldTest {
    @Test
    void commandRunsOnlyAfterItsRelease(PortableNodes pair, @TempDir Path directory) throws Throwable {
        ApiClient api = pair.nodes().client(pair.first());
        assertRefused(
                "it has no guest agent",
                () -> Jobs.run(
                        api, Vms.RUN, ApiClient.JSON.valueToTree(Map.of("name", VM, "hold", true)), VM, state -> {}));
        String fields = "image: busybox, host: node-1, hypervisor: " + PortableNodes.HYPERVISOR;
        try {
            new HeldStartChecks(api, pair.cli(), fields).run(directory, () -> {
                Cli.Answer moved = pair.cli().run("migrate", VM, "--to", "node-2");
                assertTrue(moved.err().contains("its command is held"), moved::toString);
                LocalCluster.killNode(pair.first());
                pair.nodes().start(pair.first());
                pair.nodes().awaitState(pair.first(), "member", PortableNodes.LIMIT_MS);
                pair.awaitReady(VM);
            });
        } finally {
            pair.cli().run("rm", "--force", VM, "site", "typo");
            pair.cli().run("volume", "rm", "held");
        }
    }
}
