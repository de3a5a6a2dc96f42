package dev.stardust.ops.cli.node;

import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.setup.BackgroundNode;
import dev.stardust.ops.setup.NodeConfig;
import dev.stardust.ops.setup.launch.NodeAddressFile;
import java.io.IOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Predicate;

/** Makes the node of this machine run with the wanted options. Each step can be interrupted and repeated. */
final class NodeStartup {
    private static final long TIMEOUT_S = 180;

    private final BackgroundNode node;
    private final Consumer<String> progress;

    NodeStartup(BackgroundNode node, Consumer<String> progress) {
        this.node = node;
        this.progress = progress;
    }

    /** Returns a client with the node's current address and token. A restart or a join can change both. */
    static ApiClient client(BackgroundNode node) throws IOException {
        NodeConfig config = node.config();
        return new NodeOptions(config.address(), config.tokenFile()).client();
    }

    /** Starts or restarts the node if necessary. Its state is {@code starting} only if it waits for other nodes. */
    Nodes.Self ensure(Map<String, String> options) throws IOException {
        NodeConfig wanted = node.configWith(options);
        NodeConfig current;
        try {
            current = node.config();
        } catch (IllegalArgumentException e) {
            // The options replace an invalid saved setting.
            node.stop();
            current = wanted;
        }
        if (!wanted.equals(current) && node.needsSudo()) {
            throw new CliException(
                    CliException.REFUSED,
                    "only root can change the options of the system service: run the command with sudo");
        }
        if (!wanted.address().equals(current.address())) {
            Optional<String> known = node.addressKnownToPeers();
            if (known.isPresent() && isLoopback(known.get()) != isLoopback(wanted.address())) {
                throw cannotMove(wanted, known.get());
            }
            BackgroundNode.requireAddress(wanted);
            // A node whose former address is gone cannot be asked.
            if (known.isEmpty()
                    && node.isInCluster()
                    && current.addressProblem().isEmpty()
                    && (node.isRunning() || current.unavailablePorts().isEmpty())) {
                prepareMove(wanted);
            }
            known.filter(former -> !former.equals(wanted.address()))
                    .ifPresent(former ->
                            progress.accept("Changing the node's address from " + former + " to " + wanted.address()));
        } else if (wanted.addressProblem().isPresent()) {
            BackgroundNode.requireAddress(wanted); // A node that still runs would never respond.
        }
        if (!wanted.equals(current) && node.isRunning()) {
            progress.accept("Stopping the node to change its options. Its VMs keep running.");
            node.stop();
        }
        Nodes.Self self = node.isRunning() ? await() : start(options);
        if (node.isService() && !node.config().equals(node.configWith(options))) {
            throw new CliException(
                    CliException.CONFLICT,
                    "the service's configuration overrides these options: change them in /etc/stardust, then run 'sudo systemctl restart stardust'");
        }
        return self;
    }

    private Nodes.Self start(Map<String, String> options) throws IOException {
        progress.accept("Starting the node in " + node.data());
        try {
            node.start(options);
            return await();
        } catch (IOException | CliException e) {
            // A node that is only slow still uses the new options.
            if (!node.isRunning()) {
                node.revertStart();
            }
            throw e;
        }
    }

    private void prepareMove(NodeConfig wanted) throws IOException {
        Nodes.Self self = ensure(Map.of());
        ApiClient client = client(node);
        if (!self.state().equals("member") || client.ask(Nodes.HOSTS, null).length > 1) {
            throw cannotMove(wanted, self.address());
        }
        Nodes.Cluster cluster = client.ask(Nodes.CLUSTER, null);
        if (wanted.needsTls() && (!Boolean.TRUE.equals(cluster.tls()) || cluster.switching() != null)) {
            progress.accept("Switching the cluster to TLS");
            Jobs.result(client, Clusters.SECURE, null, "");
        }
    }

    private static boolean isLoopback(String address) {
        try {
            return InetAddress.getByName(NodeAddressFile.options(address).get("bind"))
                    .isLoopbackAddress();
        } catch (UnknownHostException e) {
            return false;
        }
    }

    private static CliException cannotMove(NodeConfig wanted, String known) {
        return new CliException(
                CliException.CONFLICT,
                "cannot move the node to " + wanted.address() + ": the other hosts of its cluster know it as " + known
                        + ", and hosts on loopback and on a network cannot reach each other. Omit --bind, or remove the other hosts with 'stardust node leave' first");
    }

    /** Waits while the node creates a cluster, and returns whether it has become a member. */
    boolean awaitMembership() throws IOException {
        return await(client -> false).state().equals("member");
    }

    private Nodes.Self await() throws IOException {
        return await(client -> whyWaiting(client).isPresent());
    }

    private Nodes.Self await(Predicate<ApiClient> staysStarting) throws IOException {
        Retry retry = RetryPolicy.everyMs(150).withinSeconds(TIMEOUT_S).start();
        Retry rejections = RetryPolicy.IMMEDIATE.start();
        do {
            if (!node.isRunning()) {
                throw new CliException(
                        CliException.REFUSED,
                        node.startError().orElse("the node exited while it was starting")
                                + "\nFor the node's log, run: " + node.logCommand());
            }
            try {
                ApiClient client = client(node);
                Nodes.Self self = client.ask(Nodes.SELF, null);
                if (!self.state().equals("starting") || staysStarting.test(client)) {
                    return self;
                }
            } catch (CliException e) {
                // The node may have written its token just after the client read the file.
                if (!e.isConnectionFailure() && !rejections.failed()) {
                    throw e;
                }
            }
        } while (retry.pause());
        throw new CliException(
                CliException.TIMEOUT,
                "the node is not ready after " + TIMEOUT_S + " s. For its log, run: " + node.logCommand());
    }

    /** Returns the node's explanation if it waits for a majority. */
    static Optional<String> whyWaiting(ApiClient client) {
        try {
            client.ask(Nodes.HOSTS, null);
            return Optional.empty();
        } catch (CliException e) {
            return e.is(ErrorDetail.Kind.NO_MAJORITY) ? Optional.of(e.getMessage()) : Optional.empty();
        }
    }
}
