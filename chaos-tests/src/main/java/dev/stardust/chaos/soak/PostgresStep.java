package dev.stardust.chaos.soak;

import static dev.stardust.chaos.ToolException.require;
import static dev.stardust.chaos.soak.LedgerGuest.VM;

import java.io.IOException;

/**
 * The step {@code postgres} of {@code soak kvm}. Two hosts cannot fail over, so a killed host returns without its copy,
 * and the guest must restart with the standby's data.
 */
final class PostgresStep {
    private final KvmCluster cluster;

    private PostgresStep(KvmCluster cluster) {
        this.cluster = cluster;
    }

    static void run(KvmCluster cluster) throws IOException, InterruptedException {
        new PostgresStep(cluster).run();
    }

    private void run() throws IOException, InterruptedException {
        cluster.run(LedgerGuest.RUN);
        awaitNewRows();
        KvmSteps.requireConfinedOnKvm(cluster, VM);

        String standby = standby();
        cluster.killNode(standby);
        cluster.startAgain(standby);
        awaitNewRows();

        loseHostWithItsCopy();
        cluster.cli("migrate " + VM + " --restart --to " + standby);
        awaitNewRows();
        loseHostWithItsCopy();

        LedgerGuest.verify(cluster::cli);
        KvmSteps.requireConfinedOnKvm(cluster, VM);
    }

    private String host() throws IOException, InterruptedException {
        return cluster.inspect(VM).path("host").asText();
    }

    private String standby() throws IOException, InterruptedException {
        return host().equals(KvmCluster.FIRST) ? KvmCluster.SECOND : KvmCluster.FIRST;
    }

    private void loseHostWithItsCopy() throws IOException, InterruptedException {
        cluster.await("the volume is healthy", () -> cluster.cli("volume ls").contains("healthy"));
        String host = host();
        long worker = cluster.inspect(VM).path("workerPid").asLong();
        cluster.killNode(host);
        cluster.lab().shell("kill -9 " + worker);
        long acknowledged = LedgerGuest.committed(log(host));
        require(acknowledged > 0, "the log on " + host + " shows no commit");
        cluster.lab().shell("cd /lab/%s && rm -r volumes/%s vms/%s/serial.log".formatted(host, VM, VM));
        cluster.startAgain(host);
        cluster.await("PostgreSQL runs again", () -> LedgerGuest.resumed(log(host)) >= 0);
        LedgerGuest.requireKept(acknowledged, LedgerGuest.resumed(log(host)));
        System.out.println("    all " + acknowledged + " acknowledged rows are kept");
        awaitNewRows();
    }

    private void awaitNewRows() throws IOException, InterruptedException {
        String host = host();
        long known = Math.max(0, LedgerGuest.committed(log(host)));
        cluster.await("PostgreSQL commits", () -> LedgerGuest.committed(log(host)) > known + LedgerGuest.NEW_ROWS);
    }

    private String log(String host) throws IOException {
        return cluster.lab().shell("cat /lab/%s/vms/%s/serial.log 2>/dev/null; true".formatted(host, VM));
    }
}
