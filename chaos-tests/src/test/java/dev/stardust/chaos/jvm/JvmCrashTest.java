package dev.stardust.chaos.jvm;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** No command that restarts a service reports a success if the service crashes at once. */
class JvmCrashTest extends OnThreeHosts {
    /** The service runs until its next start, and then crashes. */
    private void deployDoomed(String fields, String greeting) throws Exception {
        user.with(
                        "deploy",
                        "name: app\nprefix: true\nvms: [{" + VM + on("node-2") + ", name: web, count: 1, env: {A: "
                                + greeting + "}, " + fields + "command: [sh, -c, 'crash-if /lock; sleep 9999']}]")
                .ok();
    }

    /** The last command of each row must fail. A restart policy must not hide the crash. */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "never  | stop app-web-1; start app-web-1",
                "always | restart app-web-1",
                "never  | migrate app-web-1 --restart",
                "always | migrate app-web-1 --restart",
                "always | drain node-2 --deadline 0s --watch",
                "never  | stop app-web-1; snapshot create app-web-1 --name saved; snapshot restore app-web-1 saved",
                "always | deployment stop app; deployment start app",
                "always | deployment scale app web=0; deployment scale app web=1",
                "always | deployment rollback app",
                "always | deployment snapshot app --no-memory; deployment restore app app@1",
                "never  | deployment clone app copy --no-memory"
            })
    void aCrashFailsTheCommand(String policy, String commands) throws Exception {
        deployDoomed("restart: " + policy + ", ", "old");
        if (commands.contains("rollback")) {
            deployDoomed("restart: " + policy + ", ", "new");
        }
        shell("app-web-1", "echo stale lock >/lock; sync");
        List<String> lines = List.of(commands.split("; "));
        for (String line : lines.subList(0, lines.size() - 1)) {
            user.out(line);
        }

        Cli.Answer last = user.type(lines.get(lines.size() - 1));

        assertEquals(6, last.code(), last::toString);
        assertTrue(last.err().matches("(?s).*stardust: .*-web-1.*exited with code 1.*"), last::toString);
        if (commands.startsWith("drain")) {
            user.await("/nodes/node-2/drain", "", "\"state\":\"failed\"");
            user.out("stop app-web-1");
            assertEquals("no VM runs on node-2\n", user.out("drain node-2 --watch"));
        }
    }

    private Cli.Answer deploy(String fields, int dbVersion, int webVersion) throws Exception {
        String entry = "{" + VM + "name: %s, restart: always, stopTimeoutS: 0, env: {V: v%d}, %s}";
        return user.with(
                "deploy",
                "name: app\n" + fields + "\nvms: ["
                        + entry.formatted("db", dbVersion, "command: [sleep, '9999']") + ", "
                        + entry.formatted(
                                "web",
                                webVersion,
                                "count: 2, dependsOn: [db], command: [sh, -c, 'crash-if /lock; sleep 9999']")
                        + "]");
    }

    @Test
    @Tag("soak")
    void aDeployAcceptsTheCrashLoopOfAnExistingServiceOnlyIfItsDependencyRestartsToo() throws Exception {
        deploy("", 1, 1).ok();
        shell("web-2", "echo stale lock >/lock; sync");

        assertCrashed(deploy("", 1, 2));
        user.out("stop web-2");
        assertCrashed(deploy("", 1, 2));
        deploy("", 2, 3).ok();
        deploy("update: {canary: 1, healthyS: 0}", 2, 4).ok();
        assertCrashed(user.type("deployment promote app"));
    }

    private static void assertCrashed(Cli.Answer answer) {
        assertEquals(6, answer.code(), answer::toString);
        assertTrue(answer.err().contains("web-2: it exited"), answer::toString);
    }

    @Test
    void aNewServiceMayCrashUntilItsRestartPolicySucceeds() throws Exception {
        user.with("deploy", "name: app\nvms: [{" + VM + "name: web, restart: always, command: ['false']}]")
                .ok();
    }

    @Test
    void aCommandThatCompletesAndAJobAreNoCrash() throws Exception {
        user.out(RUN + "once app true");
        user.await("/vms/once", "exitCode", "0");
        user.out("restart once");

        user.with("deploy", "name: app\nvms: [{" + VM + "name: report, schedule: '0 0 1 1 *', command: ['false']}]")
                .ok();
        user.out("start report");
        user.await("/vms/report", "exitCode", "1");
    }
}
