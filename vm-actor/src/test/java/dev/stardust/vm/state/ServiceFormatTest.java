package dev.stardust.vm.state;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.JobSchedule;
import dev.stardust.vm.spec.SecretUse;
import dev.stardust.vm.spec.VmSpec;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Holds the stored form of the values that feature levels 22 and 25 have added. */
final class ServiceFormatTest {
    @Test
    void theOwnerOfAVolumeHasItsGoldenText() {
        String old = "{\"host\":\"h\",\"sizeMib\":16}";
        VolumeEntry volume = Json.read(old, VolumeEntry.class);
        assertEquals(new VolumeEntry("h", 16), volume);
        assertGolden(
                """
                {"host":"h","sizeMib":16,"owner":{"deployment":"shop","removed":true}}""",
                volume.withOwner(new VolumeOwner("shop", true)));
    }

    @Test
    void settingsHaveTheirGoldenText() {
        VmSpec vm = DeploymentSpec.parse(
                        "a.yaml",
                        """
                name: a
                vms: [{name: a, image: a, schedule: '@daily', recreate: true, log: {journal: true}, ulimits: {core: '1:2'}, sysctls: {vm.a: b},
                  envFrom: {secret: s, names: [A]}, volumes: [{name: v, path: /v, shared: true, subpath: p}]}]
                """)
                .vms()
                .get(1);
        assertGolden(
                """
                {"rng":false,"vsock":false,"balloon":false,"terminal":false,"volumes":[],"shares":[{"volume":"v",\
                "server":"v-nfs","path":"/v","subpath":"p","readOnly":false,"populate":false}],"log":{"sizeMib":4,\
                "journal":true}}""",
                vm.extras());
        assertGolden(
                """
                {"restart":"NEVER","tries":0,"from":"IMAGE","stays":false,"priority":0,"require":{},"prefer":{},\
                "apart":false,"startup":{"entry":"a","role":"JOB","dependsOn":{"v-nfs.":"HEALTHY"}},"recreate":true,\
                "schedule":{"cron":"0 0 * * *","timeZone":"UTC"}}""",
                vm.rules());
        assertGolden(
                """
                {"command":[],"variables":{"A":"{envFrom}"},"secrets":{},"terminal":false,"input":false,\
                "setup":{"ulimits":{"core":{"soft":1,"hard":2}},"sysctls":{"vm.a":"b"}},"stored":[{"secret":"s",\
                "variables":true}]}""",
                vm.workload());
    }

    @Test
    void sandboxSettingsHaveTheirGoldenText() {
        String file =
                "{name: a, vms: [{name: a, image: a, capAdd: [kill], capDrop: [ALL], noNewPrivileges: true, init: true, reservedMemory: 96MiB}]}";
        assertGolden(
                """
                {"sandbox":{"capAdd":["KILL"],"capDrop":["ALL"],"noNewPrivileges":true,"init":true,"reservedMemoryMib":96}}""",
                DeploymentSpec.parse("a.yaml", file).vms().get(0).workload().setup());
    }

    @Test
    void boundFilesHaveTheirGoldenText() {
        assertGolden(
                """
                {"folder":"/a","path":"/b","readOnly":false}""", new BindMount("/a", "/b", false));
        assertGolden(
                """
                {"folder":"/a","path":"/b","readOnly":false,"file":true,"nolock":true}""",
                new BindMount("/a", "/b", false, true, true));
        assertGolden(
                """
                {"path":"/b","mode":420,"uid":1,"gid":2,"keptIn":"/v","readOnly":true}""",
                new SecretUse.GuestFile("/b", 0644, 1, 2, "/v", true));
    }

    @Test
    void theVersionOfASecretThatWasSubmittedLastHasTheHighestRank() {
        SecretVersion old = new SecretVersion("t", 1, null, 2, false, "d", "v", List.of());
        SecretVersion ahead = old.submittedAfter(Stream.of(old), 9);

        assertGolden(
                """
                {"created":"t","usedMs":1,"sizeBytes":2,"directory":false,"digest":"d","data":"v","chunks":[]}""",
                old);
        assertGolden(
                """
                {"created":"t","usedMs":7,"submittedMs":10,"sizeBytes":2,"directory":false,"digest":"d","data":"v","chunks":[]}""",
                old.submittedAfter(Stream.of(old, ahead), 5).usedAt(7));
    }

    @Test
    void schedulesAndImagesHaveTheirGoldenText() {
        assertGolden(
                """
                {"suspended":false,"checkedS":{"a":5}}""",
                new ScheduleEntry(false, Map.of("a", 5L)));
        assertGolden(
                """
                {"byName":{"a":{"manifest":"1111111111111111111111111111111111111111111111111111111111111111",\
                "sizeBytes":4096,"sha256":"2222222222222222222222222222222222222222222222222222222222222222"}}}""",
                new RevisionImages(
                        Map.of("a", new ImageEntry("1".repeat(64), 4096, "2".repeat(64), null, null, null, null))));
    }

    @Test
    void choicesAboutDisksHaveTheirGoldenText() {
        VmSpec vm = DeploymentSpec.parse(
                        "a.yaml",
                        "name: a\nvms: [{name: a, image: a, restart: always, restartFrom: image, durability: local, freshDisk: false}]")
                .vms()
                .get(0);
        assertGolden(
                """
                {"restart":"ALWAYS","tries":0,"from":"IMAGE","stays":false,"priority":0,"require":{},"prefer":{},\
                "apart":false,"fromImage":true,"localDisks":true,"keepsDisk":true}""",
                vm.rules());
        assertEquals(
                true,
                Json.read("{\"number\":2,\"savesDisks\":true}", VmRevision.class)
                        .savesDisks());
    }

    @Test
    void jobResultsAndRevisionLogsHaveTheirGoldenText() {
        assertGolden(
                """
                {"schedule":{"cron":"0 0 * * *","timeZone":"UTC"},"sinceS":1,"succeededS":2,"failure":"f"}""",
                new JobRuns(new JobSchedule("0 0 * * *", "UTC"), 1, 2L, "f"));
        assertGolden(
                """
                {"by":"b","changes":["c"],"outcome":"ROLLED_BACK","cause":"w"}""",
                new RevisionLog("b", List.of("c"), RevisionLog.Outcome.ROLLED_BACK, "w"));
    }

    @Test
    void aRevisionWithoutALogHasItsOutcomeInItsNote() {
        String old = "{\"file\":\"f\",\"counts\":{},\"made\":\"t\",\"note\":\"%s\",\"freshDisks\":[]}";
        Map.of(
                        "deploy of f", RevisionLog.NONE,
                        "deploy of f, halted: v: w", RevisionLog.NONE.ended(RevisionLog.Outcome.FAILED, "v: w"),
                        "deploy of f, rolled back to 3: w",
                                RevisionLog.NONE.ended(RevisionLog.Outcome.ROLLBACK_ACCEPTED, "w"))
                .forEach((note, log) -> assertEquals(
                        log, Json.read(old.formatted(note), Revision.class).history()));
    }

    @Test
    void certificatesHaveTheirGoldenText() {
        assertGolden(
                """
                {"acme":"u","email":"e","thumbprint":"t","previews":"p","trustedProxies":["10.0.0.0/8"],"acmeCa":"c"}""",
                new IngressEntry("u", "e", "t", "p", List.of("10.0.0.0/8"), "c"));
        assertGolden(
                """
                {"key":"k","certificate":"c","fingerprint":"f"}""", new IssuerEntry("k", "c", "f"));
        assertGolden(
                """
                {"source":"ACME","names":["a.test"],"chain":"c","key":"k","serial":"1f","notBeforeMs":1,\
                "notAfterMs":2,"issuer":"u"}""",
                new CertificateEntry(CertificateEntry.Source.ACME, List.of("a.test"), "c", "k", "1f", 1, 2, "u"));
        assertGolden(
                """
                {"source":"UPLOADED","names":[],"chain":"c","key":"k","serial":"1f","notBeforeMs":1,\
                "notAfterMs":2,"issuer":"u","expired":true}""",
                new CertificateEntry(CertificateEntry.Source.UPLOADED, List.of(), "c", "k", "1f", 1, 2, "u")
                        .asExpired());
        assertGolden(
                """
                {"order":{"issuer":"u","url":"o","key":"k","createdMs":1},"failure":{"issuer":"u","message":"m",\
                "count":2,"retryMs":3,"rateLimited":true},"advice":{"renewMs":4,"refreshMs":5},"issuedMs":6}""",
                new RenewalEntry(
                        new RenewalEntry.Order("u", "o", "k", 1),
                        new RenewalEntry.Failure("u", "m", 2, 3, true),
                        new RenewalEntry.Advice(4, 5),
                        6));
    }

    private static void assertGolden(String text, Object value) {
        assertEquals(text, Json.write(value));
        assertEquals(value, Json.read(text, value.getClass()));
    }
}
