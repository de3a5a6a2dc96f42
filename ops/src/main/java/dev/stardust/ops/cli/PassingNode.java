package dev.stardust.ops.cli;

import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.ops.demo.LocalCluster;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.bundle.Signer;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;

/** A node of its own for VMs that run without a cluster: it ends with them or with the command, and nothing of it stays. */
final class PassingNode {
    private static final int START_MS = 120_000;
    private static final long LOOK_NS = TimeUnit.MILLISECONDS.toNanos(500);
    private static final long REST_NS = TimeUnit.SECONDS.toNanos(5);

    private final PrintWriter err;
    private final LocalCluster cluster;
    private final LocalCluster.Member node;
    private volatile boolean ended;

    PassingNode(PrintWriter err) throws IOException {
        if (!HostSystem.IS_LINUX) {
            throw new IOException(HostSystem.needsLinux("a VM without a cluster") + ": start a node first");
        }
        this.err = err;
        // Disks do not belong into /tmp, which may be memory.
        Path temporary =
                CliContext.current().path(CliContext.current().environment().getOrDefault("TMPDIR", "/var/tmp"));
        cluster = new LocalCluster(Files.createTempDirectory(temporary, "stardust-"), List.of());
        node = cluster.add("alone", "127.0.0.1", LocalCluster.freePortBase(1), UnaryOperator.identity());
    }

    /** Has VMs started on it, and waits until all are removed. */
    void serve(Consumer<ApiClient> start) throws IOException {
        Runtime.getRuntime().addShutdownHook(new Thread(this::end, "end-node"));
        try {
            ApiClient client = begin();
            start.accept(client);
            err.println("stardust: it runs without a cluster until Ctrl-C or 'stardust rm'; what it wrote is gone then,"
                    + " unless 'stardust pack' kept it. Other commands reach it after");
            err.println("  export STARDUST_NODE=" + node.address() + ":" + node.portBase() + " STARDUST_TOKEN_FILE="
                    + cluster.tokenFile());
            err.flush();
            awaitRemoved(client);
        } catch (CliException e) {
            if (!ended) { // Else a signal has taken the node away.
                throw e;
            }
        } finally {
            end();
        }
    }

    private ApiClient begin() throws IOException {
        Path signers = DataFolder.defaultPath().resolve(Signer.TRUSTED);
        if (Files.exists(signers)) {
            Files.copy(signers, Files.createDirectories(node.data()).resolve(Signer.TRUSTED));
        }
        Process process = cluster.start(node);
        ApiClient client = cluster.client(node);
        LocalCluster.await(
                "its node listens", START_MS, () -> !process.isAlive() || client.ask(Nodes.SELF, null) != null);
        if (!process.isAlive()) {
            throw new CliException(
                    CliException.REFUSED,
                    "no node could be started for it: "
                            + Files.readString(node.data().resolve("node.log")).strip());
        }
        client.ask(Nodes.INIT, null);
        return client;
    }

    /** Not until they are at rest: such a one may be started or packed yet. */
    private void awaitRemoved(ApiClient client) {
        Map<String, String> states = new HashMap<>();
        for (Vms.Vm[] vms = vms(client); vms.length > 0; vms = vms(client)) {
            for (Vms.Vm vm : vms) {
                if (!vm.state().equals(states.put(vm.name(), vm.state())) && RestStates.has(vm.state())) {
                    err.println(Printable.of("stardust: " + vm.name() + " is " + vm.state() + ". "
                                    + Objects.toString(vm.reason(), ""))
                            .strip());
                    err.flush();
                }
            }
            LockSupport.parkNanos(LOOK_NS);
        }
    }

    /** VMs outlive a node that is busy or dies, and so must their data. */
    private Vms.Vm[] vms(ApiClient client) {
        while (!ended) {
            try {
                return client.ask(Vms.LIST, null);
            } catch (CliException e) {
                revive();
                LockSupport.parkNanos(REST_NS);
            }
        }
        return new Vms.Vm[0];
    }

    private synchronized void revive() {
        if (!ended && LocalCluster.nodeProcesses(node).isEmpty()) {
            try {
                cluster.start(node);
                err.println("stardust: its node died and is started again: see "
                        + node.data().resolve("node.log"));
            } catch (IOException e) {
                err.println("stardust: its node died and cannot be started yet: " + e.getMessage());
            }
            err.flush();
        }
    }

    private synchronized void end() {
        if (ended) {
            return;
        }
        ended = true;
        try {
            // By the node, which takes their networks away too.
            ApiClient client = cluster.client(node);
            for (Vms.Vm vm : client.ask(Vms.LIST, null)) {
                client.delete("/vms/" + ApiClient.escape(vm.name()) + "?force=true");
            }
        } catch (CliException e) {
            // It has not come as far as that, or is dead; whatever runs is killed.
        }
        cluster.close();
        LocalCluster.deleteTree(cluster.folder());
    }
}
