package dev.stardust.ops.cli.run;

import dev.stardust.chunk.store.file.TemporaryDirectory;
import dev.stardust.cluster.background.ShutdownHook;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.DataDirectory;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.StoppedStates;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.setup.launch.TokenFile;
import dev.stardust.ops.setup.local.FreePorts;
import dev.stardust.ops.setup.local.LocalNode;
import dev.stardust.ops.setup.local.NetworkRemoval;
import dev.stardust.ops.setup.local.Polling;
import dev.stardust.vm.snapshot.bundle.Signer;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.UncheckedIOException;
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

/**
 * A temporary node that runs a bundle without a cluster ({@code run --alone}). When its VMs are removed or the CLI
 * exits, the node is stopped and all its data is deleted.
 */
final class EphemeralNode {
    private static final int START_MS = 120_000;
    private static final long POLL_INTERVAL_NS = TimeUnit.MILLISECONDS.toNanos(500);
    private static final RetryPolicy WHILE_UNREACHABLE = RetryPolicy.everyMs(5_000);

    private final PrintWriter err;
    private final Path directory;
    private final Path tokenFile;
    private final ApiClient client;
    private final LocalNode node;
    private volatile boolean ended;

    EphemeralNode(PrintWriter err) throws IOException {
        if (!HostSystem.IS_LINUX) {
            throw new IOException(HostSystem.needsLinux("a VM without a cluster") + ": start a node first");
        }
        this.err = err;
        // Avoid /tmp, which may be a tmpfs and too small for disks.
        Path temporary =
                CliContext.current().path(CliContext.current().environment().getOrDefault("TMPDIR", "/var/tmp"));
        directory = Files.createTempDirectory(temporary, "stardust-").toRealPath();
        tokenFile = directory.resolve("token");
        node = new LocalNode("alone", "127.0.0.1", FreePorts.findBase(1), directory.resolve("alone"));
        client = new ApiClient(node.address() + ":" + node.portBase(), TokenFile.loadOrCreate(tokenFile));
    }

    /** Starts the node, lets {@code start} create VMs on it, and waits until all VMs are removed. */
    void serve(Consumer<ApiClient> start) throws IOException {
        ShutdownHook.add("end-node", this::tearDown);
        try {
            initialize();
            start.accept(client);
            err.println("stardust: the VM runs without a cluster until Ctrl-C or 'stardust rm'. Its data is then"
                    + " deleted, unless you save it with 'stardust pack'. To use other commands with it, run:");
            err.println("  export STARDUST_NODE=" + node.address() + ":" + node.portBase() + " STARDUST_TOKEN_FILE="
                    + tokenFile);
            err.flush();
            awaitRemoved();
        } catch (CliException e) {
            if (!ended) { // Otherwise the failure comes from the shutdown hook stopping the node.
                throw e;
            }
        } finally {
            tearDown();
        }
    }

    private Process startProcess() throws IOException {
        return node.start(tokenFile, List.of(), UnaryOperator.identity());
    }

    private void initialize() throws IOException {
        Path signers = DataDirectory.defaultPath().resolve(Signer.TRUSTED);
        if (Files.exists(signers)) {
            Files.copy(signers, Files.createDirectories(node.data()).resolve(Signer.TRUSTED));
        }
        Process process = startProcess();
        Polling.await(
                "the temporary node is listening",
                START_MS,
                () -> !process.isAlive() || client.ask(Nodes.SELF, null) != null);
        if (!process.isAlive()) {
            throw new CliException(
                    CliException.REFUSED,
                    "cannot start a temporary node for the VM: "
                            + Files.readString(node.data().resolve("node.log")).strip());
        }
        client.ask(Nodes.INIT, null);
    }

    /** Waits for removal, not for a stop, because a stopped VM can still be started or packed. */
    private void awaitRemoved() {
        Map<String, String> states = new HashMap<>();
        for (Vms.Vm[] vms = vms(); vms.length > 0; vms = vms()) {
            for (Vms.Vm vm : vms) {
                if (!vm.state().equals(states.put(vm.name(), vm.state())) && StoppedStates.has(vm.state())) {
                    err.println(Printable.of("stardust: " + vm.name() + " is " + vm.state() + ". "
                                    + Objects.toString(vm.reason(), ""))
                            .strip());
                    err.flush();
                }
            }
            LockSupport.parkNanos(POLL_INTERVAL_NS);
        }
    }

    /**
     * Lists the VMs, retrying until the node responds. VMs outlive a busy or dead node, so their data must not be
     * deleted.
     */
    private Vms.Vm[] vms() {
        for (Retry retry = WHILE_UNREACHABLE.start(); !ended; retry.pause()) {
            try {
                return client.ask(Vms.LIST, null);
            } catch (CliException e) {
                restartIfDead();
            }
        }
        return new Vms.Vm[0];
    }

    private synchronized void restartIfDead() {
        if (!ended && !node.isRunning()) {
            try {
                startProcess();
                err.println("stardust: the temporary node died and is being restarted: see "
                        + node.data().resolve("node.log"));
            } catch (IOException e) {
                err.println("stardust: the temporary node died and cannot be restarted yet: " + e.getMessage());
            }
            err.flush();
        }
    }

    private synchronized void tearDown() {
        if (ended) {
            return;
        }
        ended = true;
        try {
            // Remove the VMs through the node, which also removes their networks.
            for (Vms.Vm vm : client.ask(Vms.LIST, null)) {
                client.delete("/vms/" + ApiClient.escape(vm.name()) + "?force=true");
            }
        } catch (CliException e) {
            // The node has not started or is dead. Any remaining processes are killed below.
        }
        LocalNode.killHost(node.data());
        LocalNode.removeSharedMemory(node.data());
        NetworkRemoval.run(node.data(), node.portBase(), UnaryOperator.identity());
        try {
            TemporaryDirectory.remove(directory);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
