package dev.stardust.chaos.jvm;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.JobRuns;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.RestoreEntry;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Future;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Takes a service down in each possible way, and checks that the CLI, the API, the dashboard, doctor and the metrics agree. */
class JvmDeploymentStatusTest extends OnThreeHosts {
    private static final String IDLE = "sleep 9999";
    private static final String WEB = entry("web", IDLE, on("node-1"));
    private static final String YEARLY = "schedule: '0 0 1 1 *'";

    /** Only the leader exports the status. */
    @BeforeEach
    void leadFromTheUsersNode() {
        cluster.electLeader("node-1");
    }

    private static String entry(String name, String script, String more) {
        return "{" + VM + "name: " + name + ", stopTimeoutS: 0, command: [sh, -c, '" + script + "'], " + more + "}";
    }

    private Cli.Answer deploy(String... entries) throws Exception {
        return deployWith("", entries);
    }

    private Cli.Answer deployWith(String fields, String... entries) throws Exception {
        return user.with("deploy", "name: app\n" + fields + "\nvms: [" + String.join(", ", entries) + "]");
    }

    private static void assertFinds(String pattern, String text) {
        assertTrue(Pattern.compile(pattern).matcher(text).find(), () -> "no '" + pattern + "' in: " + text);
    }

    /** @param cause a pattern for the start of the cause */
    private void assertStatus(String state, String cause) {
        eventually(() -> {
            // The dashboard's list and its page of a deployment render these two.
            for (JsonNode summary : List.of(
                    user.get("/deployments").get(0),
                    user.get("/deployments/app").get("summary"))) {
                assertEquals(state, summary.path("state").asText(), summary::toString);
                assertFinds("^" + cause, summary.path("cause").asText());
            }
            assertFinds("\napp .* " + state + " *" + cause, user.out("deployment ls"));
            assertFinds("# status: " + state + "(: )?" + cause, user.out("deployment status app"));
            for (String each : List.of("ready", "updating", "degraded", "failed", "stopped")) {
                assertEquals(each.equals(state) ? 1 : 0, metric("deployment_state", "state=\"" + each + "\""), each);
            }
            for (String problems : List.of(
                    user.get("/problems").toString(),
                    user.type("doctor --no-boot").out())) {
                if (Set.of("degraded", "failed").contains(state)) {
                    assertFinds("app (is|has) " + state + ": " + cause, problems);
                } else {
                    assertFalse(problems.contains("app is ") || problems.contains("app has "), problems);
                }
            }
        });
    }

    private double metric(String name, String label) {
        return user.metric(name + "{deployment=\"app\"," + label + "}");
    }

    private double metricOf(String service, String name) {
        return metric(name, "service=\"" + service + "\"");
    }

    private JsonNode revision(int number) {
        return user.get("/deployments/app").get("history").get(number - 1);
    }

    private void assertOutcome(int number, String outcome, String cause) {
        assertEquals(outcome, revision(number).path("outcome").asText());
        assertFinds(cause, revision(number).path("cause").asText());
    }

    private void write(Op op) {
        cluster.kvStore("node-1")
                .commit(new Txn(UUID.randomUUID().toString(), List.of(), List.of(op)))
                .toCompletableFuture()
                .join();
    }

    @Test
    void aCrashAfterTheDeployFailsTheDeploymentAndItsRevision() throws Exception {
        deploy(WEB, entry("db", IDLE, "env: {PASSWORD: hunter1}")).ok();
        assertStatus("ready", "");

        deploy(WEB, entry("db", "sleep 5; exit 137", "env: {PASSWORD: hunter2}"));
        assertStatus("failed", "db has crashed: .*137");
        assertFinds("has crashed", user.of("db", "crash"));
        assertFinds(
                "has crashed", user.get("/overview?vm=db").at("/vms/0/crash").asText());
        assertEquals(0, metricOf("db", "service_replicas_ready"));
        assertOutcome(2, "failed", "db has crashed");

        user.out("deployment stop app");
        assertStatus("stopped", "all services");
        assertTrue(user.get("/vms/db").path("crash").isMissingNode());
        deploy(WEB, entry("db", IDLE, "")).ok();
        assertStatus("ready", "");
        String history = user.out("deployment history app");
        assertFinds("\n1 .* deployed +\\S*127.0.0.1 +added web, db ", history);
        assertFinds("\n2 .* failed +\\S*127.0.0.1 +db: command, env .*db has crashed", history);
        assertFinds("\n3 .* deployed ", history);
        assertFalse(history.contains("hunter"), history);
    }

    @Test
    @Tag("soak")
    void aServiceThatExitsWithZeroIsDown() throws Exception {
        deploy(WEB, entry("db", "true", "")).ok();
        assertStatus("failed", "db has exited");
        user.with("deploy --wait", "name: app\nvms: [" + WEB + ", " + entry("db", "true", "") + "]")
                .refused(6, "set 'job: true'");
    }

    @Test
    @Tag("soak")
    void aCrashLoopIsDownAlsoBetweenItsCrashes() throws Exception {
        deploy(entry("db", "sleep 3; exit 3", "restart: always, " + on("node-1")));
        eventually(() -> {
            JsonNode details = user.get("/deployments/app");
            assertEquals("running", details.at("/vms/0/state").asText());
            assertEquals("failed", details.at("/summary/state").asText());
        });
        assertStatus("failed", "db keeps restarting.*code 3");
        assertTrue(metricOf("db", "service_restarts_total") >= 2);
    }

    @Test
    void aFailingCheckIsDownAlsoIfItHasNeverPassed() throws Exception {
        deploy(entry("db", IDLE, "health: {command: [cat, /ok], intervalS: 1, retries: 1}"))
                .ok();
        assertStatus("failed", "db is unhealthy");
        shell("db", "echo ok >/ok");
        assertStatus("ready", "");
        assertOutcome(1, "deployed", "^$");
        shell("db", "rm /ok");
        assertStatus("failed", "db is unhealthy");
    }

    @Test
    void aServiceIsDegradedUntilItsLastReplicaIsDown() throws Exception {
        deploy(entry("web", IDLE, "count: 2, spread: true")).ok();
        cluster.killWorker("web-2");
        assertStatus("degraded", "service web \\(1 of 2 ready\\): web-2 has failed");
        user.out("rm --force web-1");
        assertStatus("failed", "service web \\(0 of 2 ready\\)");
        user.out("rm web-2");
        assertStatus("failed", "service web \\(0 of 2 ready\\): web-. does not exist");
    }

    @Test
    @Tag("soak")
    void aSilentHostDegrades() throws Exception {
        deploy(WEB, entry("db", IDLE, on("node-3"))).ok();
        cluster.crashNode("node-3");
        assertStatus("degraded", "db is unknown: its host node-3 does not respond");
    }

    @Test
    void aDeadHostFailsTheDeploymentButNotItsRevision() throws Exception {
        deploy(WEB, entry("db", IDLE, on("node-3"))).ok();
        cluster.loseHost("node-3");
        assertStatus("failed", "db is lost: its host node-3 is dead");
        assertOutcome(1, "deployed", "^$");
    }

    @Test
    @Tag("soak")
    void aServiceThatADrainOrAHostsShutdownHasStoppedIsDown() throws Exception {
        deploy(WEB, entry("db", IDLE, "restart: always, placement: {require: {rack: node-3}}"))
                .ok();
        user.out("drain node-3 --deadline 0s");
        assertStatus("failed", "db is stopped: the drain of host node-3");
        user.out("node ready node-3");
        assertStatus("ready", "");

        user.at("node-3").out("node shutdown");
        assertStatus("failed", "db is stopped: its host was shut down");
        assertOutcome(1, "deployed", "^$");
    }

    @Test
    void aServiceThatCannotStartIsDown() throws Exception {
        deploy(entry("db", "no-such-program", "")).refused(6, "code 127");
        assertStatus("failed", "db has crashed: .*127");
        assertOutcome(1, "failed", "127");
    }

    @Test
    @Tag("soak")
    void aRolledBackOrHaltedUpdateDegradesUntilTheNextDeploy() throws Exception {
        String good = entry("web", IDLE, "count: 2");
        String bad = entry("web", "exit 3", "count: 2");
        String rollsBack = "update: {healthyS: 1}";
        deployWith(rollsBack, good).ok();
        assertEquals(6, deployWith(rollsBack, bad).code());
        assertStatus("degraded", "revision 2 was rolled back: web-.: it exited");
        assertEquals("[\"web: command\"]", revision(2).get("changes").toString());
        user.out("deployment start app");
        assertStatus("degraded", "revision 2 was rolled back");

        deployWith(rollsBack, good).ok();
        assertStatus("ready", "");
        assertOutcome(2, "rolled back", "it exited");

        assertEquals(
                6, deployWith("update: {healthyS: 1, rollback: false}", bad).code());
        assertStatus("degraded", "service web \\(1 of 2 ready\\).*revision 3 has halted");
        user.out("deployment rollback app");
        assertStatus("ready", "");
        assertOutcome(3, "failed", "it exited");
    }

    @Test
    void anUnfinishedUpdateIsUpdatingAndARejectedCanaryIsNoFailure() throws Exception {
        String canary = "update: {healthyS: 0, canary: 1}";
        deployWith(canary, entry("web", IDLE, "count: 2")).ok();
        String checked = "count: 2, health: {command: [cat, /ok], intervalS: 1, retries: 1000}";
        Future<Cli.Answer> update = inBackground(() -> deployWith(canary, entry("web", IDLE, checked)));
        assertStatus("updating", "deploying revision 2");
        user.await("/vms/web-1", "health", "starting");
        shell("web-1", "echo ok >/ok");
        update.get().ok();
        assertStatus("updating", "revision 2 is held");
        assertOutcome(2, "updating", "^$");
        user.out("deployment rollback app");
        assertStatus("ready", "");
    }

    @Test
    void aFailedRestoreFails() throws Exception {
        deploy(WEB).ok();
        user.out("deployment stop app");
        write(Kind.RESTORES.put(
                "app",
                new RestoreEntry(
                        "id", "app@1", RestoreEntry.Phase.FAILED, List.of("web"), List.of(), List.of(), Map.of())));
        assertStatus("failed", "the restore of app@1 has failed");
        write(Kind.RESTORES.delete("app"));
    }

    @Test
    void aFailedJobFailsTheServicesThatNeedIt() throws Exception {
        String web = entry("web", IDLE, "dependsOn: {schema: completed}");
        deploy(web, entry("schema", "true", "job: true")).ok();
        assertStatus("ready", "");
        assertFinds("\napp +1 of 1 .* 1 of 1 ", user.out("deployment ls"));
        assertEquals(6, deploy(web, entry("schema", "exit 3", "job: true")).code());
        assertStatus("failed", "job schema has crashed");
    }

    @Test
    @Tag("soak")
    void aScheduledJobDegradesWhileItFailsOrIsOverdue() throws Exception {
        deploy(WEB, entry("report", "exit 3", YEARLY)).ok();
        assertStatus("ready", "");
        user.type("start report");
        assertStatus("degraded", "job report has crashed");

        deploy(WEB, entry("report", IDLE, YEARLY)).ok();
        user.out("start report");
        assertStatus("degraded", "the last run of job report has failed");
        assertEquals(1, metricOf("report", "job_failed"));
        assertEquals(0, metricOf("report", "job_last_success_timestamp_seconds"));

        user.out("stop report");
        eventually("the leader has begun the schedule, which resets the job's record", () -> ClusterState.of(
                        cluster.kvStore("node-1").now())
                .find(Kind.SCHEDULES, "app")
                .filter(entry -> entry.checkedS().containsKey("report"))
                .isPresent());
        JobRuns runs = ClusterState.of(cluster.kvStore("node-1").now())
                .all(Kind.JOB_RUNS)
                .get("report");
        long longAgoS = runs.sinceS() - Duration.ofDays(3 * 365).toSeconds();
        write(Kind.JOB_RUNS.put("report", new JobRuns(runs.schedule(), longAgoS, null, null)));
        assertStatus("degraded", "job report is overdue");
        assertEquals(1, metricOf("report", "job_overdue"));

        deploy(WEB, entry("report", "true", YEARLY)).ok();
        user.type("start report");
        assertStatus("ready", "");
        assertEquals(0, metricOf("report", "job_failed") + metricOf("report", "job_overdue"));
        assertTrue(metricOf("report", "job_last_success_timestamp_seconds") >= runs.sinceS());
    }

    @Test
    void aScheduledJobDegradesWhileItCannotRun() throws Exception {
        deploy(WEB, entry("report", "true", YEARLY), entry("once", "true", "job: true"))
                .ok();
        user.out("rm once");
        assertStatus("ready", "");
        user.out("rm report");
        assertStatus("degraded", "job report does not exist: run 'stardust deployment start app'");
        assertEquals(1, metricOf("report", "job_failed"));
        user.out("deployment start app");
        assertStatus("ready", "");

        user.out("deployment stop app");
        assertStatus("stopped", "all services");
        user.out("start web");
        assertStatus("degraded", "the schedule of job report is suspended: run 'stardust deployment start app'");
        user.out("deployment start app");
        assertStatus("ready", "");
    }

    @Test
    @Tag("soak")
    void stoppedSleepingAndSurplusVmsHaveNotCrashed() throws Exception {
        deploy(entry("web", IDLE, "count: 2"), entry("db", IDLE, "")).ok();
        user.out("deployment scale app web=1");
        user.out("sleep db");
        assertStatus("ready", "");
        assertEquals("[\"web: count 2 -> 1\"]", revision(2).get("changes").toString());
        user.out("stop db");
        assertStatus("degraded", "db is stopped: requested by");
        user.out("pause web-1");
        assertStatus("stopped", "all services");
        assertEquals(List.of(), user.get("/vms").findValues("crash"));
        assertOutcome(2, "deployed", "^$");
    }
}
