package dev.stardust.ops.cluster.backup;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.ops.resource.Buckets.RestoreSelection;
import dev.stardust.vm.spec.CloneSettings;
import dev.stardust.vm.spec.DeployOverrides;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.spec.network.PublishedPort;
import dev.stardust.vm.state.CloneEntry;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VolumeEntry;
import dev.stardust.vm.state.VolumeOwner;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class RenamedDeploymentTest {
    private static final CloneSettings CONFINED =
            new CloneSettings(List.of("shop"), false, Map.of(8080, 20_000), Set.of(), CloneSettings.Restored.CONFINED);
    private static final String SHOP =
            """
            name: shop
            prefix: true
            spread: true
            vms:
              - name: db
                networks: [{type: cluster, name: shop-back, prefix: false}, {type: nat}]
                volumes: [{name: shop-data, prefix: false, path: /data, size: 16MiB}]
              - name: web
                networks: [{type: cluster, name: front}]
                aliases: [www]
                ports: ["8080:80"]
                http: {hosts: [shop.example.org]}
                placement: {with: db}
                volumes: [{name: files, path: /files, size: 16MiB}]
              - {name: mail, schedule: "* * * * *"}
            """;

    private final Map<String, String> entries = new TreeMap<>();
    private final Map<String, VmEntry> vms = new TreeMap<>();
    private final Map<String, BackupState.Volume> volumes = new TreeMap<>();
    private final List<String> warnings = new ArrayList<>();

    private void deploy(String file) {
        entries.put(Kind.DEPLOYMENTS.key("shop"), "{}");
        entries.put(
                Kind.REVISIONS.key(Revision.name("shop", 7)),
                Kind.REVISIONS.write(Revision.of("f", file, Map.of(), "", false, Set.of())));
        for (VmSpec vm : DeploymentSpec.parse("f", file).vms()) {
            vms.put(vm.name(), VmEntry.of(vm, resolved(vm).withId("1".repeat(32)), "shop", ""));
            vm.extras()
                    .volumes()
                    .forEach(mount -> volumes.put(
                            mount.name(), new BackupState.Volume(new VolumeEntry("h", 16, null), "ab", null)));
        }
    }

    private static ResolvedSpec resolved(VmSpec vm) {
        return ResolvedSpec.builder()
                .name(vm.name())
                .spread(vm.spread())
                .boot(vm.boot())
                .extras(vm.extras())
                .networks(vm.networks().stream()
                        .map(nic -> new ResolvedSpec.Nic(
                                nic.bridge(), null, nic.mtu(), 0, nic.ports(), null, nic.cluster()))
                        .toList())
                .build();
    }

    private BackupState backup() {
        return new BackupState(entries, volumes, vms, Map.of(), null, warnings);
    }

    private BackupState restoredAs(String name) {
        return BackupSelection.of(
                backup(),
                new RestoreSelection(null, "shop", name),
                file -> new DeployOverrides(name, null, null, CONFINED));
    }

    @Test
    void theCopyIsConfinedAndADeployOfItsFileChangesNothing() {
        deploy(SHOP);
        BackupState copy = restoredAs("trial");

        assertEquals(Set.of("trial-db", "trial-web"), copy.vms().keySet());
        assertEquals(Set.of("trial-mail"), copy.stopped().keySet());
        assertEquals(Set.of("trial-shop-data", "trial-files"), copy.volumes().keySet());
        assertEquals("trial", copy.volumes().get("trial-files").entry().owner().deployment());
        VmEntry web = copy.vms().get("trial-web");
        assertEquals("trial", web.deployment());
        assertEquals("trial-db", web.ruled().with());
        assertEquals(List.of(), web.ruled().http());
        assertNull(web.spec().id());
        assertEquals(
                new ClusterInterface(
                        List.of("trial-front"),
                        List.of("www", "shop-web"),
                        "trial-",
                        PublishedPort.parse("127.0.0.1:20000:80"),
                        List.of(),
                        List.of()),
                web.spec().clusterInterface().orElseThrow());
        assertEquals(
                List.of("cluster:trial-shop-back"),
                copy.vms().get("trial-db").spec().networks().stream()
                        .map(ResolvedSpec.Nic::label)
                        .toList());
        assertEquals(
                Set.of("trial-front", "trial-shop-back"),
                Json.read(copy.entries().get(Kind.CLONES.key("trial")), CloneEntry.class)
                        .networks());
        assertEquals(1, copy.keys(Kind.REVISIONS).size());
        for (VmSpec vm : StoredFile.of(copy, "trial").spec().vms()) {
            assertEquals(resolved(vm), copy.allVms().get(vm.name()).spec());
        }
    }

    @Test
    void anUnconfinedCopyFollowsItsFileButKeepsItsVolumes() {
        DeployOverrides options = new DeployOverrides("trial", Map.of(8080, 8081), null, CONFINED.unconfined());
        List<VmSpec> file = DeploymentSpec.parse("f", SHOP, Map.of(), options).vms();

        assertEquals("trial-shop-data", file.get(0).extras().volumes().get(0).name());
        assertEquals(
                List.of("cluster:shop-back", "nat"),
                resolved(file.get(0)).networks().stream()
                        .map(ResolvedSpec.Nic::label)
                        .toList());
        assertEquals(
                new ClusterInterface(
                        List.of("trial-front"),
                        List.of("www"),
                        "trial-",
                        PublishedPort.parse("8081:80"),
                        null,
                        List.of()),
                file.get(1).networks().get(0).cluster());
    }

    @Test
    void withoutAStoredFileTheCopyIsConfinedToo() {
        deploy(SHOP);
        entries.remove(Kind.REVISIONS.key(Revision.name("shop", 7)));
        BackupState copy = restoredAs("trial");

        assertEquals(
                new ClusterInterface(List.of("trial-front"), List.of("www"), "trial-", List.of(), List.of(), List.of()),
                copy.vms().get("trial-web").spec().clusterInterface().orElseThrow());
        assertEquals(
                CONFINED, StoredFile.of(copy, "trial").revision().overrides().cloned());
    }

    @Test
    void theWarningsDescribeOnlyThisRestore() {
        deploy(SHOP);
        vms.remove("shop-mail");
        entries.put(
                Kind.SNAPSHOTS.key("shop-db-backup"),
                Kind.SNAPSHOTS.write(SnapshotEntry.builder()
                        .spec(vms.remove("shop-db").spec())
                        .made("today")
                        .build()
                        .marked(SnapshotEntry.BACKUP, true)));
        warnings.addAll(List.of(
                "VM shop-db mounts a host directory, so it is restored as snapshot shop-db-backup, without its rules",
                "VM shop-web did not flush its file systems",
                "VM other did not flush its file systems"));
        BackupState copy = restoredAs("trial");

        assertEquals(Set.of("trial-web"), copy.allVms().keySet());
        assertEquals(Set.of("trial-shop-data", "trial-files"), copy.volumes().keySet());
        ResolvedSpec saved =
                BackupSelection.snapshotsOf(copy).get("trial-db-backup").spec();
        assertEquals(
                List.of("trial-shop-back"),
                saved.clusterInterface().orElseThrow().networks());
        assertEquals(
                List.of("trial-shop-data"),
                saved.extras().volumes().stream().map(VolumeMount::name).toList());
        String text = String.join("\n", copy.warnings());
        assertTrue(text.contains("VM shop-mail is not restored"), text);
        assertTrue(text.contains("VM shop-web did not flush"), text);
        assertTrue(text.contains("VM trial-db is restored only as snapshot trial-db-backup"), text);
        assertFalse(text.contains("VM other") || text.contains("shop-db-backup"), text);
        assertEquals(
                Set.of("shop-db-backup"),
                BackupSelection.snapshotsOf(restoredAs("shop")).keySet());
    }

    @Test
    void theRestoreOfAVolumeRepeatsOnlyItsOwnWarnings() {
        deploy(SHOP);
        List<String> own = List.of("VM shop-db did not flush its file systems");
        warnings.addAll(own);
        volumes.put("shop-data", new BackupState.Volume(new VolumeEntry("h", 16, null), "ab", own));

        assertEquals(own, warningsOfVolume("shop-data"));
        assertEquals(List.of(), warningsOfVolume("shop-files"));
    }

    private List<String> warningsOfVolume(String name) {
        BackupState stored = Json.read(Json.write(backup()), BackupState.class);
        return BackupSelection.of(stored, new RestoreSelection(name, null, "old"), null)
                .warnings();
    }

    @Test
    void aVmWithABindGetsItsOwnVolumeAndNotTheNamesakeOfAnotherDeployment() {
        deploy(SHOP);
        substitute("shop-web", "shop-files", "shop-files--2");
        entries.put(
                Kind.SNAPSHOTS.key("shop-web-backup"),
                Kind.SNAPSHOTS.write(SnapshotEntry.builder()
                        .spec(vms.remove("shop-web").spec())
                        .made("today")
                        .build()
                        .marked(SnapshotEntry.BACKUP, true)));
        vms.remove("shop-db");
        volumes.put("shop-data", volumeOf("other", "external"));

        assertEquals(Map.of("shop-data", "external", "shop-files--2", "own"), contents(restoredAs("shop")));
        assertEquals(Map.of("trial-shop-data", "external", "trial-files", "own"), contents(restoredAs("trial")));

        entries.remove(Kind.SNAPSHOTS.key("shop-web-backup"));
        assertEquals(Map.of("shop-data", "external", "shop-files--2", "own"), contents(restoredAs("shop")));
    }

    @Test
    void theCopyOfASubstituteGetsTheNameThatItsNextDeployLooksFor() {
        String path = "/opt/application/server/configuration/certificates";
        String ofImage = VolumeMount.nameFor("shop-db", path);
        deploy("{name: shop, prefix: true, vms: [{name: db}]}");
        VmEntry db = vms.get("shop-db");
        vms.put("shop-db", db.with(db.spec().withVolumes(List.of(new VolumeMount(ofImage, path, false, 16)))));
        substitute("shop-db", ofImage, VolumeMount.shortened(ofImage, 55) + "--2");

        assertEquals(Map.of(VolumeMount.nameFor("trial-db", path), "own"), contents(restoredAs("trial")));
    }

    /** Gives a VM's only volume another name, because another deployment has taken its own. */
    private void substitute(String name, String taken, String substitute) {
        VmEntry vm = vms.get(name);
        VolumeMount mount = vm.spec().extras().volumes().get(0).named(substitute);
        vms.put(name, vm.with(vm.spec().withVolumes(List.of(mount))));
        volumes.put(taken, volumeOf("other", "foreign"));
        volumes.put(substitute, volumeOf("shop", "own"));
    }

    private static BackupState.Volume volumeOf(String deployment, String content) {
        return new BackupState.Volume(new VolumeEntry("h", 16, null), content, null)
                .ownedBy(new VolumeOwner(deployment, null));
    }

    private static Map<String, String> contents(BackupState backup) {
        Map<String, String> contents = new TreeMap<>();
        backup.volumes().forEach((name, volume) -> contents.put(name, volume.content()));
        return contents;
    }

    @Test
    void theTimeToLiveOfAnOlderCloneFollowsFromItsFirstRevision() {
        deploy(SHOP);
        Instant made = Instant.parse(StoredFile.of(backup(), "shop").revision().made());
        entries.put(
                Kind.CLONES.key("shop"),
                Kind.CLONES.write(
                        new CloneEntry("s@1", made.plusSeconds(90).toString(), null, null, Set.of(), Set.of())));

        assertEquals(Map.of("shop", 90L), new RestoredClones(restoredAs("shop")).ttlS());
        assertEquals(Map.of(), new RestoredClones(restoredAs("trial")).ttlS());
        assertFalse(new RestoredClones(restoredAs("shop")).hasRestoredCopy());
        assertTrue(new RestoredClones(restoredAs("trial")).hasRestoredCopy());
    }

    @Test
    void namesThatCollideOrAreInvalidAreRefused() {
        deploy("{name: shop, vms: [{name: db}, {name: shop-db}]}");
        assertEquals(
                Set.of("trial-db", "trial-shop-db"), restoredAs("trial").vms().keySet());
        assertTrue(refusal("t".repeat(38)).contains("longer than 40 characters"));
        assertTrue(refusal("Trial/1").contains("invalid deployment name"));

        entries.remove(Kind.REVISIONS.key(Revision.name("shop", 7)));
        assertTrue(refusal("trial").contains("would both become trial-db"));
        assertTrue(refusal("t".repeat(38)).contains("Choose a shorter name"));
    }

    private String refusal(String name) {
        return assertThrows(ClusterException.class, () -> restoredAs(name)).getMessage();
    }
}
