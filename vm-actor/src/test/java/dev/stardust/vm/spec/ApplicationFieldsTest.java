package dev.stardust.vm.spec;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.vm.state.Json;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Tests the fields for dependencies, jobs, secrets and the volumes of replicas, and YAML's anchors. */
final class ApplicationFieldsTest {
    private static List<VmSpec> vms(String text) {
        return DeploymentSpec.parse("d.yaml", "name: d\n" + text).vms();
    }

    private static void assertRefused(String part, String text) {
        String message = assertThrows(SpecException.class, () -> vms(text)).getMessage();
        assertTrue(message.contains(part), message);
    }

    @Test
    void ownKeysWinOverMergedOnesAndEarlierMapsOverLaterOnes() {
        List<VmSpec> vms = vms(
                """
                x-small: &small {memory: &size 64MiB, cpus: 2}
                x-large: &large {memory: 1GiB, cpus: 4, image: big}
                vms:
                  - {cpus: 3, <<: [*small, *large], name: a}
                  - {name: b, memory: *size}
                """);

        assertEquals(List.of(64, 64), vms.stream().map(VmSpec::memoryMib).toList());
        assertEquals(3, vms.get(0).cpus().count());
        assertEquals("big", vms.get(0).disks().get(0).image());
    }

    @Test
    void refusesAliasesThatExplodeNestTooDeeplyOrReferToThemselves() {
        StringBuilder wide = new StringBuilder("x-0: &a0 [x]\n");
        StringBuilder deep = new StringBuilder(wide);
        for (int i = 1; i < 30; i++) {
            wide.append("x-%d: &a%1$d [%s]\n".formatted(i, ("*a" + (i - 1) + ", ").repeat(10)));
            deep.append("x-%d: &a%1$d [*a%d]\n".formatted(i, i - 1));
        }

        assertRefused("the aliases expand to more than 8 MiB", wide.toString());
        assertRefused("nesting depth", deep.toString());
        assertRefused("d.yaml:2:10: the alias has no anchor", "vms: &a [*a]");
        assertRefused("merge key", "vms: [{<<: 1}]");
    }

    @Test
    void refusesVariablesThatNoGuestCouldReceive() {
        String variables = IntStream.range(0, 17)
                .mapToObj(i -> "V" + i + ": " + "x".repeat(4000))
                .collect(Collectors.joining(", "));

        assertRefused("but the limit is 65536", "vms: [{name: a, image: b, env: {" + variables + "}}]");
    }

    @Test
    void sortsEntriesIntoStagesAndWaitsForTheStrongestCondition() {
        List<VmSpec> vms = vms(
                """
                vms:
                  - {name: web, count: 2, dependsOn: {db: started, schema: completed}}
                  - {name: schema, job: true, dependsOn: {db: healthy}}
                  - {name: db, health: {port: 1}}
                  - {name: other}
                """);
        StartOrder order = new StartOrder(vms.stream().map(VmSpec::rules));

        assertEquals(
                List.of(List.of("db", "other"), List.of("schema"), List.of("web-1", "web-2")),
                order.stages(vms, VmSpec::rules).stream()
                        .map(stage -> stage.stream().map(VmSpec::name).toList())
                        .toList());
        assertEquals(
                "- - completed healthy -",
                vms.stream()
                        .map(vm -> order.awaited(vm.rules())
                                .map(Startup.Condition::label)
                                .orElse("-"))
                        .collect(Collectors.joining(" ")));
    }

    @Test
    void refusesDependenciesThatCannotBeMet() {
        assertRefused(
                "cycle: b -> c -> b.",
                "vms: [{name: a, dependsOn: [b]}, {name: b, dependsOn: [c]}, {name: c, dependsOn: [b]}]");
        assertRefused("cycle: a -> a.", "vms: [{name: a, dependsOn: [a]}]");
        assertRefused(
                "no entry databse; did you mean database?", "vms: [{name: a, dependsOn: [databse]}, {name: database}]");
        assertRefused("b has no health check", "vms: [{name: a, dependsOn: {b: healthy}}, {name: b}]");
        assertRefused("it is no job", "vms: [{name: a, dependsOn: {b: completed}}, {name: b}]");
        assertRefused("a job must be able to finish", "vms: [{name: a, job: true, restart: always}]");
        assertRefused("needs the name a-s1", "update: {surge: 1}\nvms: [{name: a, count: 2}, {name: a-s1}]");
    }

    @Test
    void aDependencyMayBeScaledToNoReplicas() {
        String file = "name: d\nvms: [{name: a, dependsOn: [b]}, {name: b, count: 1}]";

        assertEquals(
                1, DeploymentSpec.parse("d.yaml", file, Map.of("b", 0)).vms().size());
    }

    @Test
    void aFileWithoutTheseFieldsHasNoRulesThatOlderNodesLack() {
        assertEquals(
                RunPolicy.NONE,
                vms("update: {}\nvms: [{name: a, count: 1}]").get(0).rules());
    }

    @Test
    void eachReplicaHasItsOwnWritableVolume() {
        List<VmSpec> vms = vms(
                """
                prefix: true
                vms:
                  - name: a
                    count: 2
                    volumes: [{name: own, path: /a, populate: true}, {name: all, path: /b, readOnly: true, prefix: false}]
                """);

        assertEquals(
                List.of("d-own-1", "all", "d-own-2", "all"),
                vms.stream()
                        .flatMap(vm -> vm.extras().volumes().stream())
                        .map(VolumeMount::name)
                        .toList());
        assertEquals(true, vms.get(1).extras().volumes().get(0).populate());
    }

    @Test
    void secretsAppearOnlyByName() {
        Workload workload =
                vms("""
                vms:
                  - name: a
                    command: [serve, {secret: key}]
                    env: {KEY: {secret: key}}
                    secrets: {old: /etc/old, new: key@0123456789ab}
                    files: [{path: /etc/a.conf, secret: conf, mode: 0640, uid: 5}]
                """)
                        .get(0)
                        .workload();

        assertEquals(List.of("serve", "{secret: key}"), workload.command());
        assertEquals(Map.of("KEY", "{secret: key}"), workload.variables());
        assertEquals(Map.of("old", "/etc/old"), workload.secrets());
        assertEquals(
                List.of(
                        new SecretUse("key", null, null, null),
                        new SecretUse("key", "0123456789ab", "new", null),
                        new SecretUse(
                                "conf", null, null, new SecretUse.GuestFile("/etc/a.conf", 0640, 5, 0, null, null))),
                workload.secretUses());
        assertEquals(workload, Json.read(Json.write(workload), Workload.class));
        assertRefused("would be lost", "vms: [{name: a, files: [{path: /a, secret: s, readOnly: false}]}]");
        assertRefused("a writable volume", "vms: [{name: a, files: [{path: /a, secret: s, keptIn: /v}]}]");
        assertRefused("would hide the file", "vms: [{name: a, tmpfs: [/etc], files: [{path: /etc/a, secret: s}]}]");
        assertRefused("cannot contain", "vms: [{name: a, files: [{path: /etc/../proc/a, secret: s}]}]");
    }

    @Test
    void usesAnImagesHealthCheckAndVolumesOnlyOnRequest() throws IOException {
        var config = new ObjectMapper()
                .readTree(
                        """
                {"Healthcheck": {"Test": ["CMD-SHELL", "true"], "Interval": 1500000000, "StartPeriod": 60000000000},
                 "Volumes": {"/var/lib/db/": {}, "/own": {}, "/run/lock": {}}}""");
        List<VmSpec> vms = vms(
                "vms: [{name: a, health: {image: true, retries: 7}, imageVolumes: replicated, volumes: [{name: v, path: /own}]}, {name: b}]");
        VmSpec applied = ImageDeclarations.applied(vms.get(0), config);

        assertEquals(
                new HealthCheck(List.of("/bin/sh", "-c", "true"), 2, 30, 7, 60, null),
                applied.workload().health());
        assertEquals(
                new VolumeMount("a.var-lib-db", "/var/lib/db", false, 0, null, null, true, null, true),
                applied.extras().volumes().get(1));
        assertEquals(2, applied.extras().volumes().size());
        assertEquals(vms.get(1), ImageDeclarations.applied(vms.get(1), config));
        assertNull(ImageDeclarations.applied(vms.get(0), config.path("none"))
                .workload()
                .health());
    }
}
