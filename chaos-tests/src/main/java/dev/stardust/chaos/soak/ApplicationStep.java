package dev.stardust.chaos.soak;

import static dev.stardust.chaos.ToolException.require;

import dev.stardust.chaos.lab.LabHost;
import java.io.IOException;
import java.nio.file.Files;

/** The step {@code application} of {@code soak kvm}: a clone of two VMs keeps the connection between them. */
final class ApplicationStep {
    /** The client sends only on request, because each interrupt can hang a guest in the lab. */
    private static final String FILE =
            """
            name: app
            prefix: true
            network: app
            update: {healthyS: 0}
            vms:
              - name: client
                image: busybox
                memory: 128MiB
                cmdline: %1$s
                command: [sh, -c, "mkfifo /tmp/rows; until nc db 7 <>/tmp/rows; do sleep 3; done"]
              - name: db
                image: busybox
                memory: 128MiB
                cmdline: %1$s
                volumes: [{name: rows, path: /data, size: 16MiB}]
                command: [nc, -ll, -p, "7", -e, sh, -c, "echo connected >>/data/rows; cat >>/data/rows"]
            """;

    private ApplicationStep() {}

    static void run(KvmCluster cluster) throws IOException, InterruptedException {
        Files.writeString(cluster.lab().shared().resolve("app.yaml"), FILE.formatted(LabHost.GUEST_CMDLINE));
        cluster.cli("deploy app.yaml");
        send(cluster, "app", "first", "connected");
        cluster.cli("deployment clone app pr");
        send(cluster, "pr", "preview", "connected\nfirst");
        send(cluster, "app", "second", "connected\nfirst");
        KvmSteps.requireConfinedOnKvm(cluster, "pr-client");
        KvmSteps.requireConfinedOnKvm(cluster, "pr-db");
        cluster.cli("deployment rm --force pr");
        cluster.cli("deployment rm --force app");
    }

    private static void send(KvmCluster cluster, String deployment, String row, String earlierRows)
            throws IOException, InterruptedException {
        cluster.exec(deployment + "-client", "until [ -p /tmp/rows ]; do sleep 1; done; echo " + row + " >/tmp/rows");
        cluster.await(row + " has arrived", () -> rows(cluster, deployment).endsWith(row));
        String rows = rows(cluster, deployment);
        require(rows.equals(earlierRows + "\n" + row), deployment + " has the wrong rows: " + rows);
    }

    private static String rows(KvmCluster cluster, String deployment) throws IOException, InterruptedException {
        return cluster.exec(deployment + "-db", "touch /data/rows; cat /data/rows");
    }
}
