package dev.stardust.vm.spec;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.state.Json;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class SnapshotPolicyTest {
    private static final Instant BEGIN = Instant.parse("2026-03-01T00:00:00Z");

    private static VmSpec vm(String fields) {
        return DeploymentSpec.parse("d.yaml", "name: d\nvms: [{name: a, " + fields + "}]")
                .vms()
                .get(0);
    }

    private static SnapshotPolicy policy(String fields) {
        return vm("snapshots: {" + fields + "}").snapshots();
    }

    @ParameterizedTest
    @CsvSource({"30s, 30", "15 m, 900", "6h, 21600", "9999d, 863913600", "hourly, 3600", "daily, 86400"})
    void parsesIntervals(String every, long seconds) {
        assertEquals(new SnapshotPolicy(seconds, 3, 0, 0, SnapshotOptions.WHOLE), policy("every: " + every));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "every: 0m",
                "every: 5",
                "every: 1h, keepLast: 0",
                "every: 1h, level: 20",
                "every: 1h, keep: 1",
                "every: 1h, include: disks, includeCpuState: true",
                "every: 1h, includeDevices: false, includeCpuState: true"
            })
    void errorNamesTheInvalidField(String fields) {
        String said = assertThrows(SpecException.class, () -> policy(fields)).getMessage();
        assertTrue(said.contains("snapshots."), said);
    }

    @Test
    void changingThePolicyDoesNotChangeTheVm() {
        assertEquals(Json.write(vm("cpus: 1")), Json.write(vm("snapshots: {every: 1h}")));
    }

    @Test
    void eachRetentionRuleKeepsItsSnapshots() {
        SnapshotPolicy policy = policy("every: 20m, keepLast: 2, keepHourly: 3, keepDaily: 3");
        Map<String, Instant> made = new TreeMap<>();
        for (Instant now = BEGIN; now.isBefore(BEGIN.plus(Duration.ofDays(5))); now = now.plusSeconds(60)) {
            if (policy.isDue(made.values(), now)) {
                made.put(now.toString().substring(8, 16), now);
                policy.expired(made, now).forEach(made::remove);
            }
        }
        assertEquals(Set.of("03T23:40", "04T23:40", "05T21:40", "05T22:40", "05T23:20", "05T23:40"), made.keySet());
    }

    @Test
    void futureSnapshotNeitherDelaysNorDisplacesOthers() {
        SnapshotPolicy policy = policy("every: 1h, keepLast: 1");
        Instant future = BEGIN.plus(Duration.ofDays(365));
        assertTrue(policy.isDue(List.of(future), BEGIN));
        assertEquals(List.of(), policy.expired(Map.of("wrong", future, "right", BEGIN), BEGIN));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "includeDevices: true, includeCpuState: true|true|",
                "includeCpuState: false|false|true",
                "includeDevices: false|false|",
                "include: disks|false|",
                "include: disks, includeDevices: true|false|true"
            })
    void memoryNeedsBothDevicesAndCpuState(String fields, boolean memory, Boolean reports) {
        assertEquals(
                new SnapshotOptions(false, !memory, 0, null, reports, null, null, null),
                policy("every: 1h, " + fields).how());
    }
}
