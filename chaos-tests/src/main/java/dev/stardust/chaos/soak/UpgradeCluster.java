package dev.stardust.chaos.soak;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.net.Network;
import dev.stardust.cluster.security.Trust;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.demo.LocalCluster;
import dev.stardust.ops.demo.LocalCluster.Member;
import dev.stardust.ops.demo.ProcessTable.Found;
import dev.stardust.ops.launch.TokenFile;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The nodes of {@code soak upgrade}. Each runs one version, and receives commands from the CLI of that version. */
final class UpgradeCluster implements AutoCloseable {
    static final int START_MS = 180_000;

    private final LocalCluster nodes;
    private final Map<String, Version> versions = new HashMap<>();
    private final Map<String, Network.Namespace> namespaces = new HashMap<>();

    /** Null for a plaintext cluster on loopback. */
    private final Network network;

    /**
     * @param secure whether to use TLS with host keys, for named tokens, and a network namespace for each node, for
     *     cluster networks. This needs root.
     */
    UpgradeCluster(Path directory, boolean secure) throws IOException {
        nodes = new LocalCluster(directory);
        network = secure ? Network.create("sdup", "10.219.0.") : null;
    }

    Path directory() {
        return nodes.folder();
    }

    /** Starts a node that belongs to no cluster yet. */
    Member start(String name, int portBase, Version version) throws IOException {
        String address = network == null
                ? "127.0.0.1"
                : namespaces.computeIfAbsent(name, network::add).address();
        versions.put(name, version);
        Member member = nodes.add(
                name, address, portBase, line -> onHost(name, versions.get(name).node(line)));
        nodes.start(member);
        nodes.awaitState(member, "standby", START_MS);
        return member;
    }

    /** Creates the cluster, with the image {@code busybox}. */
    void init(Member first) {
        if (network == null) {
            run(first, "cluster", "init");
        } else {
            run(first, "cluster", "init", "--secure");
            run(first, "cluster", "secure", "--host-keys");
        }
        // Outside the namespace, which has no route for the downloads.
        versions.get(first.name()).run(first, nodes.tokenFile(), "image", "build", "busybox");
    }

    void join(Member newcomer, Member member) {
        if (network == null) {
            run(newcomer, "cluster", "join", address(member));
        } else {
            String token = run(member, "cluster", "token").strip();
            run(newcomer, "cluster", "join", address(member), "--token", token);
        }
    }

    /** Stops a node, and starts the current version on its data directory. */
    void upgrade(Member member) throws IOException {
        for (Found node : LocalCluster.nodeProcesses(member)) {
            ProcessHandle.of(node.pid()).ifPresent(process -> {
                process.destroy();
                process.onExit().join();
            });
        }
        versions.put(member.name(), Version.today());
        nodes.start(member);
        LocalCluster.await(member.name() + " is a member again", START_MS, () -> {
            try {
                return get(member, "/node").path("state").asText().equals("member");
            } catch (CliException notListeningYet) {
                return false;
            }
        });
    }

    /** Runs a command on a node's host, and returns its output. */
    String run(Member asked, String... arguments) {
        return runWith(nodes.tokenFile(), asked, arguments);
    }

    String runWith(Path tokenFile, Member asked, String... arguments) {
        return External.run(
                Version.COMMAND_S,
                onHost(asked.name(), versions.get(asked.name()).command(asked, tokenFile, arguments)));
    }

    /** Requires a command to fail with this reason. */
    static void requireRefusal(String reason, Runnable command) {
        try {
            command.run();
        } catch (ToolException e) {
            ToolException.require(
                    e.getMessage().contains(reason), "expected the error '" + reason + "', but " + e.getMessage());
            return;
        }
        throw new ToolException(
                ToolException.INTERNAL, "expected the error '" + reason + "', but the command succeeded");
    }

    JsonNode get(Member asked, String path) {
        try {
            String token = Files.readString(nodes.tokenFile()).strip();
            return new ApiClient(address(asked), token, network == null ? null : Trust.of(authority())).get(path);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** The nodes write this file. */
    private Path authority() {
        return nodes.tokenFile().resolveSibling(TokenFile.AUTHORITY);
    }

    private static String address(Member member) {
        return member.address() + ":" + member.portBase();
    }

    private List<String> onHost(String name, List<String> command) {
        return network == null ? command : namespaces.get(name).wrap(command);
    }

    @Override
    public void close() {
        // The removal of the guests' networks also runs through each node's wrapper, and needs the current classes.
        versions.replaceAll((name, version) -> Version.today());
        try (network) {
            nodes.close();
        }
    }
}
