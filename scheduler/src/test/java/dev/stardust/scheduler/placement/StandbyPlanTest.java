package dev.stardust.scheduler.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.scheduler.TestCluster;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.state.VolumeEntry;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class StandbyPlanTest {
    /** A host's zone is the first letter of its name. The volume is on the first host. */
    private static TestCluster cluster(String... hosts) {
        TestCluster cluster = new TestCluster();
        Stream.of(hosts).forEach(host -> cluster.host(host, 2, 1024).zone(host, host.substring(0, 1)));
        return cluster.write(Kind.VOLUMES.put("data", new VolumeEntry(hosts[0], 64)));
    }

    private static MirrorEntry inSyncOn(String... hosts) {
        return MirrorEntry.of(0, 1, hosts[0], hosts[0])
                .startingWith(
                        2,
                        Stream.of(hosts)
                                .map(host -> new MirrorEntry.Copy(host, host, MirrorEntry.State.IN_SYNC))
                                .toList());
    }

    private static Set<String> plan(TestCluster cluster, MirrorEntry entry, String... overdue) {
        return Set.copyOf(StandbyPlan.of(cluster.clusterState(), "data", entry, Set.of(overdue))
                .hosts());
    }

    @Test
    void copiesAreSpreadOverTheZones() {
        TestCluster cluster = cluster("a1", "a2", "a3", "b1", "c1");

        assertEquals(Set.of("a1", "b1", "c1"), plan(cluster, inSyncOn("a1")));
        assertEquals(Set.of("a1", "b1", "c1"), plan(cluster, inSyncOn("a1", "a2", "b1")));
    }

    @Test
    void anAbsentStandbyIsReplacedOnlyWhenItIsOverdue() {
        TestCluster cluster = cluster("a", "b", "c", "d").write(Kind.ALIVE.delete("c"));

        assertEquals(Set.of("a", "b", "c"), plan(cluster, inSyncOn("a", "b", "c")));
        assertEquals(Set.of("a", "b", "d"), plan(cluster, inSyncOn("a", "b", "c"), "c"));
    }

    @Test
    void anotherHostStepsInAtOnceIfNoStandbyIsLeft() {
        TestCluster cluster = cluster("a", "b", "c", "d").write(Kind.ALIVE.delete("b"), Kind.ALIVE.delete("c"));

        assertEquals(Set.of("a", "b", "c", "d"), plan(cluster, inSyncOn("a", "b", "c")));
    }

    @Test
    void oneOtherHostStepsInIfAllStandbysAreStalled() {
        TestCluster cluster = cluster("a", "b", "c", "d", "e").write(Kind.SILENT.put("e", true));
        MirrorEntry entry = inSyncOn("a", "b", "c");

        assertEquals(Set.of("a", "b", "c"), plan(cluster, entry.withStalled(List.of("b"))));
        assertEquals(Set.of("a", "b", "c", "d"), plan(cluster, entry.withStalled(List.of("b", "c"))));
        cluster.write(Kind.SILENT.delete("e"));
        assertEquals(
                4,
                plan(cluster, inSyncOn("a", "b", "c", "d").withStalled(List.of("b", "c", "d")))
                        .size());
    }

    @Test
    void aHostThatKeepsLosingItsCopyIsTheLastResort() {
        assertEquals(Set.of("a", "b"), plan(cluster("a", "b", "c"), inSyncOn("a", "b"), "c"));
        assertEquals(Set.of("a", "b"), plan(cluster("a", "b"), inSyncOn("a"), "b"));
    }

    @Test
    void theVolumesOfAVmShareTheirStandbys() {
        TestCluster cluster = cluster("a", "b", "c", "d", "e", "f")
                .write(
                        Kind.VOLUMES.put("large", new VolumeEntry("a", 128)),
                        Kind.MIRRORS.put("large", inSyncOn("a", "e", "f")));
        var vm = TestCluster.entry("db", 64);
        var mounts = Stream.of("data", "large")
                .flatMap(volume -> TestCluster.mounting(vm, volume, false).spec().extras().volumes().stream())
                .toList();
        cluster.vm(vm.with(vm.spec().withVolumes(mounts)), "a");

        assertEquals(Set.of("a", "e", "f"), plan(cluster, inSyncOn("a", "b", "c")));
    }

    @Test
    void aVolumeDependsOnItsLastTwoGoodCopies() {
        TestCluster cluster = cluster("a", "b", "c").write(Kind.MIRRORS.put("data", inSyncOn("a", "b", "c")));
        assertEquals(List.of(), StandbyPlan.dependingOn(cluster.clusterState(), "b"));

        cluster.write(Kind.ALIVE.delete("c"));
        assertEquals(List.of("data"), StandbyPlan.dependingOn(cluster.clusterState(), "b"));
    }
}
