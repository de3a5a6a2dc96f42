package dev.stardust.ops.node.routes;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Buckets;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.ops.resource.Checks;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Dashboard;
import dev.stardust.ops.resource.DeploymentSnapshots;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Distribution;
import dev.stardust.ops.resource.Encryption;
import dev.stardust.ops.resource.GuestGc;
import dev.stardust.ops.resource.Guests;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Ingress;
import dev.stardust.ops.resource.Memories;
import dev.stardust.ops.resource.Moves;
import dev.stardust.ops.resource.Networks;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Resizes;
import dev.stardust.ops.resource.Secrets;
import dev.stardust.ops.resource.SecureBoot;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Stats;
import dev.stardust.ops.resource.Tiers;
import dev.stardust.ops.resource.Tokens;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.ops.resource.Uploads;
import dev.stardust.ops.resource.Usage;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Volumes;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Field;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/** Pins the audit, quorum and garbage collection guards of every API operation. A new operation needs a row in the table. */
class RequestPolicyTest {
    static List<Operation<?, ?>> operations() throws IllegalAccessException {
        List<Operation<?, ?>> all = new ArrayList<>();
        for (Class<?> resource : List.of(
                Api.class,
                Buckets.class,
                Bundles.class,
                Checks.class,
                Clusters.class,
                Encryption.class,
                Deployments.class,
                DeploymentSnapshots.class,
                Dashboard.class,
                Distribution.class,
                Guests.class,
                Images.class,
                Ingress.class,
                GuestGc.class,
                Memories.class,
                Networks.class,
                Secrets.class,
                Tokens.class,
                Nodes.class,
                SecureBoot.class,
                Snapshots.class,
                Stats.class,
                Resizes.class,
                Tiers.class,
                Usage.class,
                Upkeep.class,
                Uploads.class,
                Vms.class,
                Moves.class,
                Volumes.class)) {
            for (Field field : resource.getFields()) {
                if (field.get(null) instanceof Operation<?, ?> operation) {
                    all.add(operation);
                }
            }
        }
        return all;
    }

    @Test
    void everyOperationDeclaresTheGuardsInTheTable() throws IOException, IllegalAccessException {
        Map<String, String> table = table();
        for (Operation<?, ?> operation : operations()) {
            String route = operation.method() + " " + operation.path();
            String guards = String.join(
                    " ",
                    operation.audited() ? "audited" : "-",
                    operation.needsQuorum() ? "quorum" : "-",
                    operation.gcHold().name());
            assertEquals(table.remove(route), guards, route);
        }
        assertEquals(Map.of(), table, "rows without an operation");
    }

    private static Map<String, String> table() throws IOException {
        Map<String, String> table = new TreeMap<>();
        try (InputStream in = RequestPolicyTest.class.getResourceAsStream("/routes/request-policies.txt")) {
            new String(in.readAllBytes(), StandardCharsets.UTF_8)
                    .lines()
                    .filter(line -> !line.startsWith("#"))
                    .forEach(line -> {
                        String[] columns = line.replaceAll(" +", " ").split(" ", 3);
                        assertNull(table.put(columns[0] + " " + columns[1], columns[2]), line);
                    });
        }
        return table;
    }
}
