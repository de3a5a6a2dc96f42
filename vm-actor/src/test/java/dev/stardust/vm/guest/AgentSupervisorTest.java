package dev.stardust.vm.guest;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.guest.AgentSupervisor.Do;
import dev.stardust.vm.guest.AgentSupervisor.Exit;
import dev.stardust.vm.guest.AgentSupervisor.Report;
import dev.stardust.vm.guest.AgentSupervisor.Step;
import dev.stardust.vm.guest.agent.ExitStatus;
import dev.stardust.vm.guest.agent.WorkloadStatus;
import dev.stardust.vm.guest.agent.WorkloadStatus.State;
import dev.stardust.vm.spec.HealthCheck;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.function.LongPredicate;
import org.junit.jupiter.api.Test;

class AgentSupervisorTest {
    private static final int EBUSY = 16;
    private static final Step READY = new Report(new GuestStatus(true, "", false, "", false));
    private static final Step STARTED = new Report(new GuestStatus(true, "", true, "", false));
    private static final Step AWAY = new Report(new GuestStatus(false, "", false, "", false));

    private long nowMs = 1_000;

    private static WorkloadStatus status(State state, int code) {
        return new WorkloadStatus(state, 0, state == State.EXITED ? ExitStatus.returned(code) : null);
    }

    /** Connects, and skips the step that caches the boot. */
    private static List<Step> connect(AgentSupervisor policies, long ms) {
        List<Step> steps = policies.connected(ms);
        return steps.equals(List.of(Do.KEEP_BOOT)) ? policies.bootCached(ms) : steps;
    }

    /** Advances the clock to the next wake-up. */
    private List<Step> sleep(AgentSupervisor policies) {
        assertTrue(
                policies.wakeAtMs() >= nowMs && policies.wakeAtMs() < Long.MAX_VALUE,
                "woken at " + policies.wakeAtMs());
        nowMs = policies.wakeAtMs();
        return policies.wake(nowMs);
    }

    @Test
    void setsIdentityOfCloneFirstOnEveryConnection() {
        AgentSupervisor policies = new AgentSupervisor(true, false, false, null);
        policies.begin();
        for (int i = 0; i < 2; i++) {
            assertEquals(
                    List.of(Do.IDENTIFY, Do.SET_TIME), connect(policies, nowMs).subList(0, 2));
            policies.lost(nowMs);
            sleep(policies);
        }
    }

    @Test
    void guestWithoutCommandBecomesReadyAndGetsTime() {
        AgentSupervisor policies = new AgentSupervisor(false, false, false, null);
        assertEquals(List.of(Do.CONNECT), policies.begin());
        assertEquals(List.of(Do.SET_TIME, READY, STARTED), connect(policies, nowMs));
    }

    @Test
    void heldCommandStartsOnceAfterItsRelease() {
        AgentSupervisor policies = new AgentSupervisor(false, false, true, null);
        policies.beginHeld();
        for (int connection = 0; connection < 2; connection++) {
            policies.lost(nowMs);
            assertFalse(policies.awaitsRelease());
            connect(policies, nowMs);
            assertEquals(List.of(Do.PREPARE_WORKLOAD), policies.workloadStatus(status(State.NONE, 0), nowMs));
            assertEquals(List.of(), policies.workloadPrepared());
            assertTrue(policies.awaitsRelease());
        }
        assertEquals(List.of(Do.START_WORKLOAD), policies.release());
        assertEquals(List.of(), policies.release());
    }

    @Test
    void releaseDuringTheSetupStartsTheCommandAfterIt() {
        AgentSupervisor policies = new AgentSupervisor(false, false, true, null);
        policies.beginHeld();
        connect(policies, nowMs);
        policies.workloadStatus(status(State.NONE, 0), nowMs);
        assertEquals(List.of(), policies.release());
        assertEquals(List.of(Do.START_WORKLOAD), policies.workloadPrepared());
    }

    @Test
    void mountsVolumesFirstOnEveryConnection() {
        AgentSupervisor policies = new AgentSupervisor(false, true, true, null);
        policies.begin();
        assertEquals(List.of(Do.SET_TIME, Do.PREPARE), connect(policies, nowMs));
        assertFalse(policies.isUp(), "nobody gets at a guest whose volumes are not there");
        assertEquals(List.of(READY, Do.ASK_WORKLOAD), policies.prepared(nowMs));
        assertEquals(List.of(AWAY), policies.lost(nowMs));
        assertEquals(List.of(Do.CONNECT), sleep(policies));
        assertEquals(List.of(Do.SET_TIME, Do.PREPARE), connect(policies, nowMs));
    }

    @Test
    void failedMountStopsVm() {
        for (boolean command : List.of(true, false)) {
            AgentSupervisor policies = new AgentSupervisor(false, true, command, null);
            policies.begin();
            connect(policies, nowMs);
            assertEquals(List.of(new Exit("no disk", 125, 19)), policies.notPrepared("no disk", 19));
            assertEquals(List.of(), policies.notPrepared("no disk", 19), "told once");
        }
    }

    @Test
    void backsOffWhileGuestBoots() {
        AgentSupervisor policies = new AgentSupervisor(false, false, false, null);
        policies.begin();
        long lastDelay = 0;
        for (int i = 0; i < 20; i++) {
            long before = nowMs;
            assertEquals(List.of(), policies.notConnected(nowMs));
            assertEquals(List.of(Do.CONNECT), sleep(policies));
            assertTrue(nowMs - before >= lastDelay && nowMs - before <= 3_000);
            lastDelay = nowMs - before;
        }
        assertEquals(3_000, lastDelay);
        assertEquals(List.of(Do.SET_TIME, READY, STARTED), connect(policies, nowMs));
    }

    @Test
    void doesNotRetryWithoutAgentSocket() {
        AgentSupervisor policies = new AgentSupervisor(false, false, true, null);
        policies.begin();
        assertEquals(List.of(), policies.absent());
        assertTrue(policies.isAbsent());
        assertEquals(Long.MAX_VALUE, policies.wakeAtMs());
    }

    @Test
    void startsCommandOnceAndWaitsForExit() {
        AgentSupervisor policies = new AgentSupervisor(false, false, true, null);
        policies.begin();
        assertEquals(List.of(Do.SET_TIME, READY, Do.ASK_WORKLOAD), connect(policies, nowMs));
        assertEquals(List.of(Do.START_WORKLOAD), policies.workloadStatus(status(State.NONE, 0), nowMs));
        assertEquals(List.of(Do.FOLLOW, STARTED), policies.workloadRuns(nowMs));
        assertEquals(List.of(new Exit("the command exited with code 7", 7, 0)), policies.exited(new ExitStatus(7, 0)));
        assertEquals(List.of(), policies.exited(new ExitStatus(7, 0)), "told once");
    }

    @Test
    void reattachesToRunningCommandAfterNodeRestart() {
        AgentSupervisor policies = new AgentSupervisor(false, false, true, null);
        policies.begin();
        connect(policies, nowMs);
        assertEquals(List.of(Do.FOLLOW, STARTED), policies.workloadStatus(status(State.RUNNING, 0), nowMs));
        assertEquals(List.of(new Report(new GuestStatus(false, "", true, "", false))), policies.lost(nowMs));
        assertEquals(List.of(Do.CONNECT), sleep(policies));
        connect(policies, nowMs);
        assertEquals(
                List.of(new Exit("the command exited with code 3", 3, 0)),
                policies.workloadStatus(status(State.EXITED, 3), nowMs));
        policies.lost(nowMs);
        sleep(policies);
        assertEquals(List.of(Do.SET_TIME, STARTED), connect(policies, nowMs), "it is not started again");
    }

    @Test
    void reportsAResumedCommandOnlyIfItRanInTheSavedMemory() {
        for (State saved : List.of(State.RUNNING, State.NONE)) {
            AgentSupervisor policies = new AgentSupervisor(true, false, true, null);
            policies.begin();
            connect(policies, nowMs);
            assertFalse(policies.view().resumed());
            policies.workloadStatus(status(saved, 0), nowMs);
            policies.lost(nowMs);
            sleep(policies);
            connect(policies, nowMs);
            policies.workloadStatus(status(State.RUNNING, 0), nowMs);
            assertEquals(new GuestStatus(true, "", true, "", saved == State.RUNNING), policies.view());
        }
    }

    @Test
    void attachesToCommandThatAnotherNodeStarted() {
        AgentSupervisor policies = new AgentSupervisor(false, false, true, null);
        policies.begin();
        connect(policies, nowMs);
        policies.workloadStatus(status(State.NONE, 0), nowMs);
        assertEquals(List.of(Do.FOLLOW, STARTED), policies.workloadNotStarted("busy", EBUSY, nowMs));
    }

    @Test
    void mapsStartFailuresToShellExitCodes() {
        for (int[] pair : new int[][] {{2, 127}, {13, 126}, {0, 125}, {5, 125}}) {
            AgentSupervisor policies = new AgentSupervisor(false, false, true, null);
            policies.begin();
            connect(policies, nowMs);
            policies.workloadStatus(status(State.NONE, 0), nowMs);
            assertEquals(
                    List.of(new Exit(pair[1] == 125 ? "cannot start the command: why" : "why", pair[1], pair[0])),
                    policies.workloadNotStarted("why", pair[0], nowMs));
        }
    }

    @Test
    void reconnectsToUnresponsiveAgent() {
        AgentSupervisor policies = new AgentSupervisor(false, false, false, null);
        policies.begin();
        connect(policies, nowMs);
        assertEquals(List.of(Do.PING), sleep(policies));
        assertEquals(List.of(), policies.pong(nowMs));
        assertEquals(List.of(Do.PING), sleep(policies));
        assertEquals(List.of(Do.CLOSE), sleep(policies));
        assertEquals(List.of(new Report(new GuestStatus(false, "", true, "", false))), policies.lost(nowMs));
        assertEquals(List.of(Do.CONNECT), sleep(policies));
    }

    private static Step healthIs(String health) {
        return new Report(new GuestStatus(
                true, health, true, health.equals("unhealthy") ? "it did not finish within 5 s" : "", false));
    }

    /** Answers pings until the next health check is due. */
    private List<Step> nextCheck(AgentSupervisor policies) {
        List<Step> steps = sleep(policies);
        while (steps.equals(List.of(Do.PING))) {
            policies.pong(nowMs);
            steps = sleep(policies);
        }
        if (steps.remove(Do.PING)) {
            policies.pong(nowMs);
        }
        return steps;
    }

    @Test
    void becomesUnhealthyOnlyAfterRepeatedFailures() {
        AgentSupervisor policies = new AgentSupervisor(false, false, true, new HealthCheck(List.of("ok"), 10, 5, 3));
        policies.begin();
        connect(policies, nowMs);
        assertEquals(
                List.of(Do.FOLLOW, healthIs("starting")), policies.workloadStatus(status(State.RUNNING, 0), nowMs));
        long began = nowMs;
        assertEquals(List.of(Do.CHECK_HEALTH), nextCheck(policies));
        assertEquals(500, nowMs - began);
        assertEquals(List.of(healthIs("healthy")), policies.checked(null, nowMs));
        for (int i = 0; i < 2; i++) {
            assertEquals(List.of(Do.CHECK_HEALTH), nextCheck(policies));
            assertEquals(List.of(), policies.checked("exit code 1", nowMs));
        }
        assertEquals(List.of(Do.CHECK_HEALTH), nextCheck(policies));
        began = nowMs;
        assertEquals(List.of(Do.STOP_CHECK, healthIs("unhealthy")), nextCheck(policies), "it takes too long");
        assertEquals(5_000, nowMs - began);
        assertEquals(List.of(), policies.checked(null, nowMs), "too late");
        assertEquals(List.of(Do.CHECK_HEALTH), nextCheck(policies));
        assertEquals(List.of(healthIs("healthy")), policies.checked(null, nowMs));
        policies.exited(new ExitStatus(0, 0));
        policies.pong(nowMs);
        policies.pong(nowMs);
        assertEquals(List.of(Do.PING), sleep(policies), "what ended is not checked");
    }

    @Test
    void cachesBootOnlyForBootedGuestBeforeSetup() {
        AgentSupervisor booted = new AgentSupervisor(false, true, true, null);
        booted.begin();
        assertEquals(List.of(Do.KEEP_BOOT), booted.connected(nowMs));
        booted.lost(nowMs);
        assertEquals(List.of(), booted.bootCached(nowMs), "it has no connection any more");
        assertEquals(List.of(Do.CONNECT), sleep(booted));
        assertEquals(List.of(Do.SET_TIME, Do.PREPARE), booted.connected(nowMs));
        AgentSupervisor clone = new AgentSupervisor(true, false, true, null);
        clone.begin();
        assertFalse(clone.connected(nowMs).contains(Do.KEEP_BOOT));
    }

    /**
     * For any order of events, the command starts only if none is running, its exit is reported once, and retries never
     * stop.
     */
    @Test
    void keepsInvariantsForRandomEvents() {
        long seed = System.nanoTime();
        Random random = new Random(seed);
        for (int run = 0; run < 2_000; run++) {
            String what = "seed " + seed + " run " + run;
            AgentSupervisor policies = new AgentSupervisor(
                    false, false, true, random.nextBoolean() ? new HealthCheck(List.of("x"), 3, 2, 2) : null);
            long ms = random.nextInt(1_000);
            List<Step> all = new ArrayList<>(policies.begin());
            boolean up = false;
            boolean connecting = true;
            for (int i = 0; i < 60; i++) {
                ms += random.nextInt(20_000);
                List<Step> steps =
                        switch (random.nextInt(up ? 8 : 2)) {
                            case 0 -> policies.wake(ms);
                            case 1 -> up ? policies.lost(ms) : connect(policies, ms);
                            case 2 ->
                                policies.workloadStatus(
                                        status(List.of(State.values()).get(random.nextInt(3)), 1), ms);
                            case 3 -> policies.workloadRuns(ms);
                            case 4 -> policies.workloadNotStarted("no", random.nextInt(20), ms);
                            case 5 -> policies.exited(new ExitStatus(random.nextInt(256), 0));
                            case 6 -> policies.pong(ms);
                            default -> policies.checked(random.nextBoolean() ? null : "failed", ms);
                        };
                connecting = !up && !policies.isUp() && (connecting || steps.contains(Do.CONNECT));
                up = policies.isUp();
                all.addAll(steps);
                for (Step step : steps) {
                    boolean needsAgent = step instanceof Do d && d != Do.CONNECT;
                    assertFalse(needsAgent && !up, what + ": " + step + " without a connection");
                }
                assertTrue(up || connecting || policies.wakeAtMs() < Long.MAX_VALUE, what + ": it is given up");
            }
            assertTrue(all.stream().filter(Exit.class::isInstance).count() <= 1, what);
        }
    }

    @Test
    void neitherAPauseNorASleepFailsAHealthCheck() {
        AgentSupervisor guest = new AgentSupervisor(true, false, false, new HealthCheck(List.of("true"), 1, 2, 1));
        guest.connected(0);
        assertEquals(List.of(AgentSupervisor.Do.CHECK_HEALTH), guest.wake(1_000));
        assertEquals(List.of(AgentSupervisor.Do.SET_TIME), guest.resumed(60_000));
        guest.wake(61_400);
        guest.checked(null, 61_500);
        assertEquals(500, guest.checkingMs(62_000));
        guest.asleep(62_000);
        assertEquals(List.of(AgentSupervisor.Do.CONNECT), guest.resumed(60_000));
        guest.wake(130_000);
        assertEquals(
                List.of(
                        AgentSupervisor.Do.SET_TIME,
                        new AgentSupervisor.Report(new GuestStatus(true, "healthy", true, "", true))),
                guest.connected(130_000));
    }

    @Test
    void failuresCountOnlyAfterTheStartPeriodOrASuccess() {
        HealthCheck check = new HealthCheck(List.of("check"), 7, 1, 1, 12, null);
        assertEquals(12_000, (double) msUntil("unhealthy", check, ms -> false), 3_000);
        assertEquals(7_500, msUntil("unhealthy", check, ms -> ms < 1_000));
    }

    @Test
    void earlyChecksFindAHealthyGuestSoonButDoNotHastenAVerdict() {
        HealthCheck check = new HealthCheck(List.of("check"), 300, 5, 3);
        assertEquals(9_000, (double) msUntil("healthy", check, ms -> ms >= 8_000), 1_000);
        assertEquals(402_500, (double) msUntil("healthy", check, ms -> ms >= 400_000), 2_500);
        assertEquals(900_000, msUntil("unhealthy", check, ms -> false));
    }

    /** Runs the checks of a guest that is up at time 0 until it has that health. */
    private long msUntil(String health, HealthCheck check, LongPredicate passes) {
        AgentSupervisor guest = new AgentSupervisor(true, false, false, check);
        nowMs = 0;
        guest.connected(nowMs);
        while (!guest.view().health().equals(health)) {
            nextCheck(guest);
            guest.checked(passes.test(nowMs) ? null : "exit code 1: no database", nowMs);
        }
        assertEquals(
                health.equals("healthy") ? "" : "exit code 1: no database",
                guest.view().problem());
        return nowMs;
    }
}
