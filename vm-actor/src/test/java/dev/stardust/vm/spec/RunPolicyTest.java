package dev.stardust.vm.spec;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RunPolicyTest {
    private static DeploymentSpec file(String top, String fields) {
        return DeploymentSpec.parse("d.yaml", "name: d\n" + top + "\nvms:\n  - {name: a, " + fields + "}\n");
    }

    private static RunPolicy rules(String fields) {
        return file("", fields).vms().get(0).rules();
    }

    @Test
    void defaultsToNoRules() {
        assertEquals(RunPolicy.NONE, rules("memory: 64MiB"));
        assertEquals(RunPolicy.NONE, rules("restart: never"));
        assertEquals(RunPolicy.NONE, rules("restart: no"));
        assertNull(file("", "memory: 64MiB").update());
    }

    @Test
    void allRulesAreRead() {
        assertEquals(
                RunPolicy.builder()
                        .restart(RunPolicy.Restart.ON_FAILURE)
                        .tries(3)
                        .from(RunPolicy.Origin.HOST)
                        .stays(true)
                        .priority(7)
                        .require(Map.of("zone", "a"))
                        .prefer(Map.of("disk", "ssd"))
                        .with("db")
                        .apart(true)
                        .build(),
                rules("restart: 'on-failure:3', restartFrom: host, rebalance: false, priority: 7,"
                        + " placement: {require: {zone: a}, prefer: {disk: ssd}, with: db, apart: true}"));
        assertEquals(
                new Update(2, 0, 300, false, false),
                file("update: {maxUnavailable: 2, healthyS: 0, rollback: false}", "cpus: 1")
                        .update());
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "restart: sometimes | unless-stopped",
                "restart: 'on-failure:0' | on-failure[:N]",
                "restartFrom: image | such as 'restart: always'",
                "restart: always, restartFrom: snapshot | needs scheduled snapshots",
                "priority: 1001 | priority",
                "placement: {near: b} | near",
                "placement: {require: {'a b': c}} | label"
            })
    void errorNamesTheInvalidRule(String fields, String told) {
        String message = assertThrows(SpecException.class, () -> rules(fields)).getMessage();
        assertTrue(message.contains(told), message);
    }
}
