package dev.stardust.vm.state;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.spec.SpecException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class GcFormatTest {
    private static RunPolicy rules(String fields) {
        return DeploymentSpec.parse("d.yaml", "{name: d, vms: [{name: a, " + fields + "}]}")
                .vms()
                .get(0)
                .rules();
    }

    @Test
    void thePolicyIsStoredOnlyIfItIsSet() {
        assertFalse(Json.write(rules("restart: always")).contains("gc"));
        RunPolicy rules = rules("gc: {idle: 5m, before: [migration, snapshot]}");
        assertEquals(
                "{\"idleS\":300,\"before\":[\"snapshot\",\"migration\"],\"timeoutS\":30}",
                Json.tree(rules).path("gc").toString());
        assertEquals(rules, Json.read(Json.write(rules), RunPolicy.class));
    }

    @ParameterizedTest
    @ValueSource(strings = {"idle: 9s", "idle: 99999h", "idle: soon", "timeout: 11m", "before: [lunch]", "after: 1"})
    void anInvalidPolicyIsRejected(String field) {
        String message = assertThrows(SpecException.class, () -> rules("gc: {" + field + "}"))
                .getMessage();
        assertTrue(message.contains(field.substring(0, field.indexOf(':'))), message);
    }

    @Test
    void statisticsAddUpAndKeepTheirFormat() {
        GcStats stats = new GcStats("id", 0, 0, 0, 0, null)
                .plus(new GcStats.Run("2026-01-01T00:00:00Z", "manual", 900, 200, 5, ""))
                .plus(new GcStats.Run("2026-01-02T00:00:00Z", "idle", 200, 300, 7, "jvm 1 failed"));
        String golden =
                """
                {"vmId":"id","collections":2,"incomplete":1,"reclaimedBytes":700,"totalMs":12,\
                "last":{"started":"2026-01-02T00:00:00Z","trigger":"idle","beforeBytes":200,"afterBytes":300,\
                "tookMs":7,"problem":"jvm 1 failed"}}""";
        assertEquals(golden, Kind.GC_STATS.write(stats));
        assertEquals(stats, Json.read(golden, GcStats.class));
    }
}
