package dev.stardust.scheduler.job;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.SpecException;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.ScheduleEntry;
import dev.stardust.vm.state.VmEntry;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;

class DueJobsTest {
    private static final Instant NOON = Instant.parse("2027-01-04T12:00:00Z");

    private ClusterState state = deployed("{name: report, schedule: '30 13 * * mon-fri', timeZone: Europe/Berlin}");

    private static ClusterState deployed(String entry) {
        VmSpec spec = DeploymentSpec.parse("app.yaml", "name: app\nvms: [" + entry + "]")
                .vms()
                .get(0);
        VmEntry vm = VmEntry.of(
                spec,
                ResolvedSpec.builder()
                        .name(spec.name())
                        .boot(spec.boot())
                        .cpus(spec.cpus())
                        .build(),
                "app",
                "");
        return ClusterState.of(KvState.EMPTY)
                .with(List.of(
                        Kind.VMS.put(spec.name(), vm),
                        Kind.PLACEMENTS.put(spec.name(), new Placement("a", 1)),
                        Kind.ALIVE.put("a", "boot")));
    }

    /** Each call stands for another leader, which knows only the cluster state. */
    private List<String> claimAt(Duration afterNoon) {
        Change<List<String>> claim = DueJobs.claim(state, "app", NOON.plus(afterNoon));
        state = state.with(claim.then());
        return claim.answer();
    }

    @Test
    void eachRunIsClaimedOnceInTheSchedulesTimeZone() {
        assertEquals(List.of(), claimAt(Duration.ZERO));
        assertEquals(List.of(), claimAt(Duration.ofMinutes(29)));
        assertEquals(List.of("report"), claimAt(Duration.ofMinutes(30)));
        assertEquals(List.of(), claimAt(Duration.ofMinutes(30)));
        assertEquals(List.of(), claimAt(Duration.ofMinutes(29)), "the next leader's clock is behind");
        assertEquals(List.of(), claimAt(Duration.ofMinutes(31)));
    }

    @Test
    void aRunWaitsForAHostThatReboots() {
        claimAt(Duration.ZERO);
        state = state.with(List.of(Kind.ALIVE.delete("a")));
        assertEquals(List.of(), claimAt(Duration.ofMinutes(30)));
        state = state.with(List.of(Kind.ALIVE.put("a", "next boot")));
        assertEquals(List.of("report"), claimAt(Duration.ofMinutes(35)));
    }

    @Test
    void onlyARecentMissedRunIsMadeUp() {
        claimAt(Duration.ZERO);
        assertEquals(List.of(), claimAt(Duration.ofHours(2)));
        assertEquals(List.of("report"), claimAt(Duration.ofDays(3).plusHours(1)));
        assertEquals(List.of(), claimAt(Duration.ofDays(3).plusHours(1)));
    }

    @Test
    void noJobOfAStoppedDeploymentIsDue() {
        claimAt(Duration.ZERO);
        state = state.with(List.of(Kind.SCHEDULES.put("app", ScheduleEntry.SUSPENDED)));
        assertEquals(List.of(), claimAt(Duration.ofMinutes(30)));
    }

    @Test
    void refusesSchedulesThatCannotRun() {
        for (String fields : List.of(
                "schedule: '* * *'",
                "schedule: '61 * * * *'",
                "schedule: '0 0 30 2 *'",
                "schedule: '*/0 * * * *'",
                "schedule: '@daily', timeZone: Mars/Olympus",
                "schedule: '@daily', restart: always",
                "timeZone: UTC")) {
            assertThrows(SpecException.class, () -> deployed("{name: a, " + fields + "}"), fields);
        }
    }
}
