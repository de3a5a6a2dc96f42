package dev.stardust.scheduler.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.scheduler.TestCluster;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests which VMs a deploy or a scale request counts as the replicas of an entry. */
final class ReplicaGroupTest {
    /** The entry that a version without replica groups stored for {@code vms: [{name: web, count: 1}]}. */
    private static final String OLD_ENTRY =
            """
            {"spec":{"name":"web-1","memoryMib":256,"cpus":{"count":1,"template":"HOST"},"boot":{"args":"",\
            "protocol":"AUTO"},"disks":[],"networks":[],"extras":{"rng":false,"vsock":false,"balloon":false,\
            "terminal":false,"volumes":[]},"strict":false,"hypervisor":"AUTO",\
            "id":"11111111111111111111111111111111","booted":false,"testGuest":true},"deployment":"d","host":"",\
            "asked":"0df276c5a42e6371270261a09483e6a5b77d43675eb0a17919a8f1ace994041f",\
            "command":"45336e563814a922f9265daef9a42bd56c7c01c29f31751f1b8352e976c43e6a","revision":{"number":1}}""";

    private final TestCluster cluster = new TestCluster()
            .write(
                    Kind.HOSTS.put(
                            "a",
                            new HostEntry(
                                    "a",
                                    HostAddress.ofPortBase("127.0.0.1", 7700),
                                    65_536,
                                    8,
                                    null,
                                    false,
                                    HostEntry.LEVEL)),
                    Kind.ALIVE.put("a", "boot"));

    @Test
    void aDeployOnlyAddsTheGroupToAnOldEntry() {
        String file = "vms: [{name: web, count: 1}]";
        deploy(file);
        cluster.write(new Op.Put("vms/web-1", OLD_ENTRY));
        assertEquals("web-1 SAME", deploy(file));
        assertEquals(
                OLD_ENTRY.replaceFirst("}$", ",\"replicaGroup\":\"web\"}"),
                Kind.VMS.write(cluster.clusterState().vms().get("web-1")));
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "update: {}", "update: {surge: 1, canary: 1}"})
    void anUnchangedFileRestartsNoOldEntry(String update) {
        String file = update + "\nprefix: true\nvms: [{name: web, count: 2, pruneReplicas: true}, {name: web-7}]";
        deploy(file);
        Map<String, VmEntry> recorded = Map.copyOf(cluster.clusterState().vms());
        dropGroups();
        assertEquals("d-web-1 SAME, d-web-2 SAME, d-web-7 SAME", deploy(file));
        assertEquals(recorded, cluster.clusterState().vms());
        assertEquals(List.of("d-web", "d-web", "d-web-7"), groups());
    }

    @Test
    void pruningSkipsAVmThatIsOnlyNamedLikeAReplica() {
        deploy("vms: [{name: web, count: 2}, {name: web-7}, {name: pg-15}]");
        assertEquals(
                "web-1 SAME, pg-16 NEW, pg-15 GONE, web-2 STOP, web-7 GONE",
                deploy("vms: [{name: web, count: 1, pruneReplicas: true}, {name: pg-16, pruneReplicas: true}]"));
    }

    @Test
    void scalingSkipsAVmThatIsOnlyNamedLikeAReplica() {
        deploy("vms: [{name: web-8}]");
        String file = "vms: [{name: web, count: 2}, {name: web-7}]";
        deploy(file);
        assertEquals("web-1 SAME, web-7 GONE, web-2 STOP, web-8 GONE", deploy(file, Map.of("web", 1)));
    }

    @Test
    void oldEntriesAreScaledAndPrunedByTheirNames() {
        String file = "vms: [{name: web, count: 2}, {name: web-7}]";
        deploy(file);
        dropGroups();
        assertEquals("web-1 SAME, web-7 GONE, web-2 STOP", deploy(file, Map.of("web", 1)));
        assertEquals(
                "web-7-1 NEW, web-1 GONE, web-2 GONE, web-7 STOP",
                deploy("vms: [{name: web-7, count: 1, pruneReplicas: true}]"));
    }

    @Test
    void aReplicaThatGetsItsOwnEntryLeavesItsGroupWithoutARestart() {
        deploy("vms: [{name: web, count: 2}]");
        assertEquals("web-1 SAME, web-2 SAME", deploy("vms: [{name: web, count: 1}, {name: web-2}]"));
        assertEquals(List.of("web", "web-2"), groups());
    }

    @Test
    void anExtraReplicaBelongsToItsGroup() {
        String file = "update: {surge: 1}\nvms: [{name: pg-16, count: 1, memory: SIZE}]";
        deploy(file.replace("SIZE", "64MiB"));
        assertEquals("pg-16-1 RESTART, pg-16-s1 NEW", deploy(file.replace("SIZE", "128MiB")));
        assertEquals(List.of("pg-16", "pg-16"), groups());
    }

    private List<String> groups() {
        return cluster.clusterState().vms().values().stream()
                .map(VmEntry::replicaGroup)
                .toList();
    }

    private void dropGroups() {
        cluster.clusterState()
                .vms()
                .forEach((name, vm) -> cluster.write(
                        Kind.VMS.put(name, vm.toBuilder().replicaGroup(null).build())));
    }

    private String deploy(String file) {
        return deploy(file, Map.of());
    }

    /** Stores the entries of a deploy, or of a scale request if there are counts. A VM that is left alone is GONE. */
    private String deploy(String file, Map<String, Integer> counts) {
        String text = "name: d\n" + file;
        DeploymentSpec spec = DeploymentSpec.parse("d.yaml", text, counts);
        List<VmEntry> wanted = spec.vms().stream()
                .map(vm -> VmEntry.of(vm, ResolvedSpec.of(vm, ClusterState.EMPTY, null), "d", ""))
                .toList();
        boolean scales = !counts.isEmpty();
        Revision revision = Revision.of("d.yaml", text, counts, "deploy", scales, Set.of());
        DeploymentPlan plan = DeploymentPlan.of(
                cluster.clusterState(),
                "d",
                wanted,
                new DeployOptions(
                        scales,
                        Set.of(),
                        false,
                        spec.update(),
                        revision,
                        null,
                        counts.keySet(),
                        List.of(),
                        Set.of(),
                        null));
        Rollout rollout = plan.rollout("id");
        commit(plan.change(rollout));
        rollout.steps().forEach(step -> commit(rollout.applyEntry(cluster.clusterState(), step)));
        commit(rollout.finish(cluster.clusterState()));
        return plan.changes().stream()
                .map(change -> change.vm() + " " + change.kind())
                .collect(Collectors.joining(", "));
    }

    private void commit(Change<?> change) {
        cluster.write(change.then().toArray(Op[]::new));
    }
}
