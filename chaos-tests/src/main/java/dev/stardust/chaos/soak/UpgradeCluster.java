package dev.stardust.chaos.soak;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.net.Network;
import dev.stardust.cluster.security.Trust;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.cli.demo.ProcessTable.Found;
import dev.stardust.ops.setup.launch.TokenFile;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** The nodes of {@code soak upgrade}. Each runs one version, and receives commands from the CLI of that version. */
final class UpgradeCluster implements AutoCloseable {
    static final int START_MS = 180_000;

    private final LocalCluster nodes;
    private final Map<String, Version> versions = new HashMap<>();
    private final Map<String, Network.Namespace> namespaces = new HashMap<>();

    private final Network network;

    /** The nodes use TLS with host keys, for named tokens, and a network namespace each, for cluster networks. This needs root. */
    UpgradeCluster(Path directory) throws IOException {
        nodes = new LocalCluster(directory);
        network = Network.create("sdup", "10.219.0.");
    }

    Path directory() {
        return nodes.directory();
    }

    /** Starts a node that belongs to no cluster yet. */
    Member start(String name, int portBase, Version version) throws IOException {
        String address = namespaces.computeIfAbsent(name, network::add).address();
        versions.put(name, version);
        Member member = nodes.add(
                name, address, portBase, line -> onHost(name, versions.get(name).node(line)));
        nodes.start(member);
        nodes.awaitState(member, "standby", START_MS);
        return member;
    }

    /** Creates the cluster, with the image {@code busybox}. */
    void init(Member first) {
        run(first, "cluster", "init", "--secure");
        run(first, "cluster", "secure", "--host-keys");
        // Outside the namespace, which has no route for the downloads.
        versions.get(first.name()).run(first, nodes.tokenFile(), "image", "build", "busybox");
    }

    void join(Member newcomer, Member member) {
        String token = run(member, "cluster", "token").strip();
        run(newcomer, "cluster", "join", address(member), "--token", token);
    }

    /** Stops these nodes, and starts the current version on their data directories. */
    void upgrade(Member... members) throws IOException {
        Stream.of(members).forEach(UpgradeCluster::stop);
        for (Member member : members) {
            versions.put(member.name(), Version.today());
            nodes.start(member);
        }
        Stream.of(members).forEach(this::awaitMember);
    }

    /** Requires the current version to refuse a node's data directory with this reason. Then starts the earlier version again. */
    void requireRefusedUpgrade(Member member, String reason) throws IOException {
        stop(member);
        Version earlier = versions.put(member.name(), Version.today());
        Process node = nodes.start(member);
        LocalCluster.await("the upgraded " + member.name() + " exits", START_MS, () -> !node.isAlive());
        String log = Files.readString(member.data().resolve("node.log"));
        ToolException.require(
                node.exitValue() != 0 && log.contains(reason), "expected the error '" + reason + "', but: " + log);
        versions.put(member.name(), earlier);
        nodes.start(member);
        awaitMember(member);
    }

    private static void stop(Member member) {
        for (Found node : LocalCluster.nodeProcesses(member)) {
            ProcessHandle.of(node.pid()).ifPresent(process -> {
                process.destroy();
                process.onExit().join();
            });
        }
    }

    private void awaitMember(Member member) {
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

    /** Like {@link #run}, with the current CLI. */
    String runCurrent(Member asked, String... arguments) {
        return External.run(
                Version.COMMAND_S, onHost(asked.name(), Version.today().command(asked, nodes.tokenFile(), arguments)));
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
            return new ApiClient(address(asked), token, Trust.of(authority())).get(path);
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
        return namespaces.get(name).wrap(command);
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
