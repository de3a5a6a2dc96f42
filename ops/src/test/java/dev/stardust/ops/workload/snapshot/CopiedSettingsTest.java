package dev.stardust.ops.workload.snapshot;

import static java.util.Map.entry;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.BooleanNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.ops.api.input.SpecParser;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.workload.vm.VmViews;
import dev.stardust.vm.host.GuestView;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.snapshot.bundle.BundleException;
import dev.stardust.vm.snapshot.bundle.PackedVm;
import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.GcPolicy;
import dev.stardust.vm.spec.GuestSetup;
import dev.stardust.vm.spec.HealthCheck;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.JobSchedule;
import dev.stardust.vm.spec.LogSettings;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.PersistentMemory;
import dev.stardust.vm.spec.ResourceLimit;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.spec.SandboxSettings;
import dev.stardust.vm.spec.SecretUse;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.spec.SnapshotPolicy;
import dev.stardust.vm.spec.Startup;
import dev.stardust.vm.spec.StoredBootFile;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.StoredFile;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VmPolicy;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import org.junit.jupiter.api.Test;

/**
 * Compares every field of a VM's entry with its copies, and checks that {@code inspect} shows it. A new field fails
 * here until {@link #VM} sets it or {@link #NOT_SETTINGS} lists it. Each map gives the reason for a field or a record.
 */
class CopiedSettingsTest {
    private static final String ID = "1".repeat(64);
    private static final StoredFile FILE = new StoredFile(ID, 1, ID, ID);
    private static final String BOOT_FILE = new StoredBootFile(ID, true).name();

    private static final ResolvedSpec SPEC = ResolvedSpec.builder()
            .name("v")
            .memoryMib(256)
            .cpus(new Cpus(2, CpuTemplate.X86_64_V2))
            .boot(new Boot(
                    BOOT_FILE,
                    BOOT_FILE,
                    "quiet",
                    BootSpec.Protocol.PVH,
                    "2",
                    List.of(new Boot.Loaded(BOOT_FILE, "fast"))))
            .disks(List.of(new ResolvedSpec.Disk(ID, true, new DiskLimit(10, 100))))
            .networks(List.of(new ResolvedSpec.Nic(
                    "br0",
                    "02:00:00:00:00:01",
                    1400,
                    10,
                    List.of(new PortForward(8053, 53, "127.0.0.1", "udp")),
                    null)))
            .extras(MachineOptions.builder()
                    .devices(Map.of("rng", BooleanNode.TRUE))
                    .volumes(List.of(new VolumeMount("data", "/data", false, 64, ID, null, true, true, true)))
                    .folders(List.of(new BindMount("/srv", "/srv", true, true, true)))
                    .persistentMemory(new PersistentMemory(16, 64, 8, true, 60, true, null))
                    .shape(Shape.builder()
                            .maxCpus(4)
                            .maxMemoryMib(512)
                            .sockets(2)
                            .socketCpus(List.of(2, 0))
                            .nodeMemoryMib(List.of(128, 128))
                            .detached(List.of("net-0"))
                            .build())
                    .dedup(true)
                    .durability("replicated")
                    .log(new LogSettings(8, true))
                    .build())
            .strict(true)
            .spread("group")
            .hypervisor(Hypervisor.QEMU)
            .linux(new ImageLinux(FILE, FILE, FILE, "/dev/vda", "ext4", "/sbin/init", "ro"))
            .workload(Workload.builder()
                    .command(List.of("serve"))
                    .variables(Map.of("A", "b"))
                    .folder("/app")
                    .user("www")
                    .secrets(Map.of("key", "/etc/key"))
                    .terminal(true)
                    .input(true)
                    .health(new HealthCheck(List.of("true"), 5, 2, 3, 60, true))
                    .stored(List.of(new SecretUse("db", "0123456789ab", "password", null)))
                    .setup(new GuestSetup(
                            "web",
                            Map.of("db", "10.0.0.2"),
                            List.of("10.0.0.1"),
                            Map.of("/tmp", ""),
                            true,
                            3,
                            20,
                            Map.of("core", new ResourceLimit(1, 2)),
                            Map.of("vm.a", "b"),
                            new SandboxSettings(List.of("CHOWN"), List.of("ALL"), true, true, 96)))
                    .build())
            .id("1".repeat(32))
            .build();

    private static final VmEntry VM = VmEntry.builder()
            .spec(SPEC)
            .deployment("shop")
            .host("alpha")
            .exposedPorts(List.of("53/udp"))
            .labels(Map.of("tier", "web"))
            .snapshots(
                    new SnapshotPolicy(600, 2, 3, 4, new SnapshotOptions(true, true, 5, null, true, null, null, null)))
            .rules(RunPolicy.builder()
                    .restart(RunPolicy.Restart.ON_FAILURE)
                    .tries(3)
                    .from(RunPolicy.Origin.SNAPSHOT)
                    .stays(true)
                    .priority(7)
                    .require(Map.of("disk", "ssd"))
                    .prefer(Map.of("zone", "a"))
                    .with("db")
                    .apart(true)
                    .gc(new GcPolicy(60, List.of(GcPolicy.PACK), 20))
                    .idleTimeoutS(30)
                    .startup(new Startup("web", Startup.Role.JOB, Map.of("db", Startup.Condition.HEALTHY)))
                    .freshDisk(true)
                    .pruneReplicas(true)
                    .minCopies(1)
                    .recreate(true)
                    .fromImage(true)
                    .localDisks(true)
                    .keepsDisk(true)
                    .schedule(new JobSchedule("0 0 * * *", "UTC"))
                    .build())
            .build();

    private static final Map<String, String> NOT_SETTINGS = Map.ofEntries(
            entry("replicaGroup", "a relation between the VMs of a deployment"),
            entry("oneOffOf", "a copy must not be removed with the deployment of its original"),
            entry("rules.updateConfig", "it concerns the deploys of a whole entry"),
            entry("rules.http", "a host name belongs to a deployment"),
            entry("rules.rollbackConfig", "it concerns the deploys of a whole entry"),
            entry("asked", "a digest of the deployment file"),
            entry("command", "a digest of the deployment file"),
            entry("at", "the VM's history"),
            entry("spec.cpus.features", "the host chooses them at each boot"),
            entry("first", "the VM's history"),
            entry("drift", "the VM's history"),
            entry("revision", "the progress of a deploy"),
            entry("passing", "--rm belongs to one run, and excludes a restart policy"),
            entry("snapshots.how.barrier", "only for snapshots of deployments"),
            entry("snapshots.how.devices", "only for single snapshots"),
            entry("snapshots.how.withoutDisks", "only for single snapshots"),
            entry("snapshots.how.parent", "only for single snapshots"),
            entry("snapshots.how.patches", "the scheduler sets it for each snapshot"),
            entry("snapshots.how.untracked", "only for the state that clones start from"),
            entry("snapshots.how.withoutVolumes", "only for backups"),
            entry("spec.base", "saved state"),
            entry("spec.memory", "saved state"),
            entry("spec.state", "saved state"),
            entry("spec.itself", "saved state"),
            entry("spec.id", "the scheduler assigns it"),
            entry("spec.disks.image", "the origin of the content"),
            entry("spec.disks.imageUnknown", "the origin of the content"),
            entry("spec.disks.wanted", "the origin of the content"),
            entry("spec.extras.hardware", "the host chooses it at each boot"),
            entry("spec.extras.persistentMemory.content", "saved state"),
            entry("spec.extras.volumes.was", "derived from the name of a copied volume"),
            entry("spec.extras.volumes.readOnly", "a read-only volume is shared and not copied"),
            entry("spec.networks.address", "the host assigns it"),
            entry("spec.networks.cluster", "it excludes a bridge; CopyNetworksTest covers it"),
            entry("spec.extras.imageVolumes", "replaced by volumes when the image is resolved"),
            entry("spec.workload.stored.file", "it excludes a name and a bundle; ComposeTest covers it"),
            entry("spec.extras.shares", "it excludes a bundle; RenamedDeploymentTest covers it"),
            entry("spec.extras.fileServer", "a role in a deployment"),
            entry("spec.workload.stored.variables", "it excludes a name and a bundle; ComposeTest covers it"),
            entry("spec.workload.args", "merged into the command when the image is resolved"),
            entry("spec.workload.entrypoint", "merged into the command when the image is resolved"));

    private static final Map<String, String> OWN_IN_A_COPY = Map.ofEntries(
            entry("rules.startup", "a relation between the VMs of a deployment"),
            entry("spec.name", "a copy is another VM"),
            entry("deployment", "a copy is not in the deployment's file"),
            entry("host", "the request chooses the host"),
            entry("rules.with", "a relation between the VMs of a deployment"),
            entry("rules.apart", "a relation between the VMs of a deployment"),
            entry("spec.networks.mac", "it must be unique"),
            entry("spec.networks.ports", "the original holds the ports"),
            entry("spec.extras.volumes.name", "a copy gets its own volume"),
            entry("spec.extras.folders", "host directories must be granted again"),
            entry("rules.freshDisk", "only a deploy uses it"),
            entry("rules.recreate", "only a deploy uses it"),
            entry("rules.keepsDisk", "only a deploy uses it"),
            entry("rules.fromImage", "only the request for a VM can give up its writes"),
            entry("rules.schedule", "only the job of a deployment has one"),
            entry("rules.pruneReplicas", "only a deploy uses it"));

    private static final Map<String, String> NOT_IN_A_BUNDLE = Map.ofEntries(
            entry("spec.networks.bridge", "a resource of the host"),
            entry("spec.workload.secrets", "the paths are those of the host"),
            entry("spec.workload.stored", "the secrets are those of the cluster"),
            entry("spec.hypervisor", "a VM without saved memory runs on any hypervisor"),
            entry("spec.spread", "placement is for each cluster to decide"),
            entry("rules.require", "placement is for each cluster to decide"),
            entry("rules.prefer", "placement is for each cluster to decide"),
            entry("rules.priority", "placement is for each cluster to decide"),
            entry("rules.stays", "placement is for each cluster to decide"),
            entry("rules.minCopies", "a stranger's VM must not weaken the replication"),
            entry("rules.restart", "a stranger's VM must not restart itself"),
            entry("rules.tries", "a stranger's VM must not restart itself"),
            entry("rules.localDisks", "a stranger's VM must not weaken the replication"),
            entry("rules.from", "a stranger's VM must not restart itself"),
            entry("snapshots", "a stranger's VM must not fill the chunk store"));

    private static final Map<String, String> NOT_IN_INSPECT = Map.ofEntries(
            entry("spec.name", "shown as the key of the entry"),
            entry("spec.extras.shape.sockets", "shown as the length of the list of sockets"),
            entry("spec.boot.kernel", "shown as a description of the kernel"),
            entry("rules.pruneReplicas", "it concerns the other VMs of the entry"),
            entry("rules.startup.entry", "the VM's name begins with it"),
            entry("spec.extras.folders.file", "the path on the host shows it"),
            entry("spec.extras.volumes.populate", "it matters only while the volume is empty"),
            entry("spec.linux", "the image decides it, and 'image inspect' shows it"),
            entry("spec.extras.volumes.sizeMib", "the volume has the current size, and 'volume ls' shows it"),
            entry("spec.extras.volumes.content", "saved state"),
            entry("rules.fromImage", "shown as restartFrom, which the sample sets otherwise"),
            entry("rules.localDisks", "shown as durability, which the sample sets otherwise"),
            entry("rules.keepsDisk", "shown as freshDisk, which the sample sets otherwise"));

    private static boolean covers(String listed, String field) {
        return field.equals(listed) || field.startsWith(listed + ".");
    }

    private static List<String> settings() {
        return RecordFields.of(VM).keySet().stream()
                .filter(field -> NOT_SETTINGS.keySet().stream().noneMatch(listed -> covers(listed, field)))
                .toList();
    }

    /** Checks that exactly the listed settings match, so that the lists cannot go stale either. */
    private static void assertOnly(Map<String, String> reasons, Predicate<String> matches) {
        Set<String> found = new TreeSet<>();
        settings().stream()
                .filter(matches)
                .forEach(field -> found.add(reasons.keySet().stream()
                        .filter(listed -> covers(listed, field))
                        .findFirst()
                        .orElse(field)));
        assertEquals(new TreeSet<>(reasons.keySet()), found);
    }

    private static void assertDiffersOnlyIn(Map<String, String> reasons, VmEntry copy) {
        Map<String, Object> before = RecordFields.of(VM);
        Map<String, Object> after = RecordFields.of(copy);
        assertOnly(reasons, field -> !Objects.equals(before.get(field), after.get(field)));
    }

    private static SnapshotEntry snapshot() {
        SnapshotEntry taken =
                SnapshotEntry.builder().spec(SPEC).made("").build().withPolicy(VmPolicy.of(VM));
        return Json.read(
                Kind.SNAPSHOTS.write(taken.marked(SnapshotEntry.PROTECTED, true)
                        .ofRevision(1)
                        .after("earlier")),
                SnapshotEntry.class);
    }

    private static VmEntry runFrom(SnapshotEntry source, Map<String, Object> options) {
        ObjectNode request = Api.JSON.valueToTree(options);
        VmSpec wanted = SpecParser.parseOne(request.put("name", "copy").put("base", "s"))
                .vms()
                .get(0);
        return source.inheritedBy(VmEntry.of(wanted, source.begin(wanted), "", ""), request::has);
    }

    private static JsonNode inspect(VmEntry vm) {
        List<Op> ops = List.of(Kind.VMS.put("v", vm), Kind.PLACEMENTS.put("v", new Placement("a", 1)));
        ClusterState state = ClusterState.of(
                KvState.EMPTY.apply(1, 1, new Txn("r", List.of(), ops)).state());
        VmView view = new VmView("v", "running", "", 1, 0, "", 0, "qemu/tcg", GuestView.NONE, null, false, 0);
        return Api.JSON.valueToTree(VmViews.details(null, state, "v", Map.of("v", view), null));
    }

    @Test
    void theSampleSetsEverySetting() {
        Map<String, Object> fields = RecordFields.of(VM);
        assertOnly(Map.of(), field -> !RecordFields.isSet(fields.get(field)));
    }

    @Test
    void aCloneAndARunFromASnapshotKeepEverySetting() {
        assertDiffersOnlyIn(OWN_IN_A_COPY, VmCloner.cloneOf(snapshot(), "s", "copy", "", null));
        assertDiffersOnlyIn(OWN_IN_A_COPY, runFrom(snapshot(), Map.of()));
    }

    @Test
    void aRestoreKeepsEverySetting() {
        assertDiffersOnlyIn(Map.of(), VM.back(VmRestorer.restoredSpec(snapshot(), "s", VM), "s"));
    }

    @Test
    void aBundleKeepsEveryPortableSetting() throws BundleException {
        String packed =
                PackedVm.of(SPEC, "", true).withPolicy(snapshot().policy()).json();
        PackedVm opened = PackedVm.ofJson(packed, "v.smolmachine")
                .disksAlone()
                .withSecrets(Map.of("key", "/other", "password", "/another"));
        Map<String, String> reasons = new HashMap<>(OWN_IN_A_COPY);
        reasons.putAll(NOT_IN_A_BUNDLE);
        assertDiffersOnlyIn(
                reasons,
                runFrom(
                        SnapshotEntry.builder()
                                .spec(opened.vm())
                                .made("")
                                .build()
                                .withPolicy(opened.policy()),
                        Map.of()));
    }

    @Test
    void aBundleCannotSetWhatADeploymentFileOrItsAuthorMayNot() throws BundleException {
        ObjectNode bundle = (ObjectNode) Json.tree(PackedVm.of(SPEC, "", true));
        bundle.set("policy", Json.tree(VmPolicy.of(VM)));
        assertEquals(
                VmPolicy.of(VM).portable(),
                PackedVm.ofJson(bundle.toString(), "b").policy());
        for (Map.Entry<String, String> change : Map.of(
                        "\"idleTimeoutS\":30",
                        "\"idleTimeoutS\":0",
                        "\"idleS\":60",
                        "\"idleS\":1",
                        "\"tier\"",
                        "\"\\u001b\"")
                .entrySet()) {
            String invalid = bundle.toString().replace(change.getKey(), change.getValue());
            assertThrows(BundleException.class, () -> PackedVm.ofJson(invalid, "b"), change::toString);
        }
    }

    @Test
    void theOptionsOfRunTakePrecedence() {
        VmEntry copy =
                runFrom(snapshot(), Map.of("restart", "never", "idleTimeout", "5s", "labels", Map.of("copy", "yes")));
        assertEquals("never", copy.ruled().restartWords());
        assertEquals(5, copy.ruled().idleTimeoutS());
        assertEquals(Map.of("tier", "web", "copy", "yes"), copy.labels());

        VmEntry removed = VmEntry.builder().spec(SPEC).build().thatPasses();
        RunPolicy rules = snapshot().inheritedBy(removed, field -> false).ruled();
        assertEquals("never", rules.restartWords());
        assertNull(rules.idleTimeoutS(), "a VM with a host directory cannot sleep");

        ResolvedSpec shared = RecordFields.changed(SPEC, "strict", ResolvedSpec.class);
        assertTrue(runFrom(SnapshotEntry.builder().spec(shared).made("").build(), Map.of("isolation", "strict"))
                .spec()
                .strict());
    }

    @Test
    void inspectShowsEverySetting() {
        JsonNode shown = inspect(VM);
        assertOnly(NOT_IN_INSPECT, field -> inspect(RecordFields.changed(VM, field, VmEntry.class))
                .equals(shown));
    }
}
