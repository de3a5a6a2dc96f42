package dev.stardust.chaos.jvm;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import java.util.List;
import java.util.concurrent.Future;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Checks the rules of rolling updates through the CLI. Each guest appends its version to a file at each boot. */
class JvmRolloutTest extends OnThreeHosts {
    private static final String HEALTHY = "echo ok >/ready; sleep 9999";

    /** The guest is healthy once the test has called {@link #release}. */
    private static final String HELD = "sleep 9999";

    private Cli.Answer deploy(String version, String update, int retries, String script) throws Exception {
        return user.with(
                "deploy",
                "name: shop\nupdate: {healthyS: 0, " + update + "}\nvms: [{" + VM + "name: web, count: 3, "
                        + on("node-1")
                        + ", health: {command: [cat, /ready], intervalS: 1, timeoutS: 60, retries: " + retries
                        + "}, command: [sh, -c, 'rm /ready; echo " + version + " >>/boots; sync; " + script + "']}]");
    }

    private void release(String vm) throws Exception {
        awaitNewVersion(vm);
        shell(vm, "echo ok >/ready");
    }

    private void awaitNewVersion(String vm) {
        eventually(
                vm + " runs the new version",
                () -> user.type("exec " + vm + " cat /boots").out().contains("b"));
    }

    private String boots(String vm) throws Exception {
        return shell(vm, "cat /boots").replace("\n", "");
    }

    private void assertBoots(String... expected) throws Exception {
        assertEquals(List.of(expected), List.of(boots("web-1"), boots("web-2"), boots("web-3")));
    }

    @BeforeEach
    void deployFirstVersion() throws Exception {
        deploy("a", "maxUnavailable: 3", 1000, HEALTHY).ok();
    }

    @Test
    void anUnhealthyVersionReachesOnlyMaxUnavailableVmsAndIsRolledBack() throws Exception {
        Cli.Answer answer = deploy("b", "maxUnavailable: 1", 1, "echo bad option; " + HELD);

        assertTrue(answer.code() == 6 && answer.err().contains("its health check is failing"), answer::toString);
        assertTrue(answer.err().contains("\n  bad option"), answer::toString);
        eventually("web-1 is healthy again", () -> user.of("web-1", "health").equals("healthy"));
        assertBoots("aba", "a", "a");
    }

    private Cli.Answer compose(String version, String failing, String config) throws Exception {
        return user.with(
                "deploy",
                """
                name: app
                x-stardust: {recreate: false}
                services:
                  web:
                    image: %s
                    pull_policy: never
                    network_mode: none
                    mem_limit: 32m
                    stop_grace_period: 0s
                    command: [sh, -c, 'echo %s >>/boots; sync; sleep 9999']
                    healthcheck: {test: [CMD, sh, -c, '%s'], interval: 1s, retries: 1}
                    deploy: {replicas: 2, %s}
                """
                        .formatted(JvmCluster.LINUX, version, failing, config));
    }

    @Test
    void aComposeServiceControlsItsUpdateAndItsRollback() throws Exception {
        String config = "rollback_config: {monitor: 0s}, update_config: {monitor: 0s, %s}";
        compose("a", "true", "").ok();
        compose("a", "true", config.formatted("")).ok();

        Cli.Answer undone = compose("b", "false", config.formatted("failure_action: rollback"));
        assertTrue(undone.code() == 6 && undone.err().contains("the update was rolled back"), undone::toString);
        assertEquals("healthy", user.of("app-web-1", "health"));
        assertEquals("aba a", boots("app-web-1") + " " + boots("app-web-2"));

        Cli.Answer continued = compose("c", "false", config.formatted("failure_action: continue, delay: 1s"));
        assertTrue(
                continued.code() == 6 && continued.err().contains("waiting 1 s after app-web-1"), continued::toString);
        assertEquals("abac ac", boots("app-web-1") + " " + boots("app-web-2"));

        String back = user.type("deployment rollback app").ok().err();
        assertTrue(back.matches("(?s).*app-web-1 is healthy.*updating app-web-2.*"), back);
    }

    @Test
    void aRollbackLeavesAStoppedVmStopped() throws Exception {
        user.out("stop web-1");

        Cli.Answer answer = deploy("b", "maxUnavailable: 1", 1, HELD);

        assertTrue(answer.code() == 6 && answer.err().contains("previous settings again"), answer::toString);
        assertEquals("stopped", user.of("web-1", "state"));
        user.out("start web-1");
        eventually("web-1 runs the earlier version", () -> boots("web-1").equals("aba"));
    }

    @Test
    @Tag("soak")
    void aRollbackReturnsAVolumeFromASurplusVmToItsReplica() throws Exception {
        String file =
                """
                name: x
                services:
                  web:
                    image: %s
                    pull_policy: never
                    network_mode: none
                    mem_limit: 32m
                    stop_grace_period: 0s
                    command: [sleep, '9999']
                    volumes: [/data]
                    healthcheck: {test: [CMD, sh, -c, '%s'], interval: 1s, retries: 1}
                    deploy: {update_config: {monitor: 0s, failure_action: rollback}}
                """;
        user.with("deploy", file.formatted(JvmCluster.LINUX, "true")).ok();
        user.out("deployment scale x web=2");

        Cli.Answer answer = user.with("deploy", file.formatted(JvmCluster.LINUX, "false"));

        assertTrue(answer.code() == 6 && answer.err().contains("the update was rolled back"), answer::toString);
        assertEquals(
                List.of("stopped", "running", "running"),
                List.of(user.of("x-web", "state"), user.of("x-web-1", "state"), user.of("x-web-2", "state")));
    }

    @Test
    void aCrashHaltsAnUpdateWithoutRollback() throws Exception {
        Cli.Answer answer = deploy("b", "rollback: false", 1000, "sleep 0.5; exit 3");

        assertTrue(answer.code() == 6 && answer.err().contains("it exited"), answer::toString);
        assertTrue(user.out("deployment ls").contains("halted"));
        assertEquals("a a", boots("web-2") + " " + boots("web-3"));
    }

    @Test
    void aCanaryHoldsTheUpdateUntilItIsPromoted() throws Exception {
        deploy("b", "canary: 1, maxUnavailable: 2", 1000, HEALTHY).ok();
        assertBoots("ab", "a", "a");

        cluster.electLeader("node-3");
        user.out("deployment promote shop");

        assertBoots("ab", "ab", "ab");
    }

    @Test
    void aNewLeaderContinuesTheUpdateAndRestartsNoVmTwice() throws Exception {
        cluster.electLeader("node-2");
        Future<Cli.Answer> update = inBackground(() -> deploy("b", "maxUnavailable: 1", 1000, HELD));
        release("web-1");
        awaitNewVersion("web-2");

        cluster.electLeader("node-3");
        user.await("/events?name=shop", "", "the leader is resuming the interrupted");
        assertBoots("ab", "ab", "a");
        release("web-2");
        release("web-3");

        update.get().ok();
        assertBoots("ab", "ab", "ab");
    }
}
