package dev.stardust.chaos.bench;

import dev.stardust.chaos.External;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.setup.launch.Installation;
import dev.stardust.ops.setup.launch.TokenFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;

/** Switches a benchmark's cluster to TLS. */
public final class ClusterTls {
    private static final int TIMEOUT_S = 600;

    private ClusterTls() {}

    /** Returns the file of the cluster's authority, which later commands find next to the token. */
    public static Path enable(LocalCluster cluster, Member node) throws IOException {
        // During the switch, a node accepts plain HTTP only from its own host.
        List<String> command = List.of(
                "env",
                "STARDUST_RESIDENT=off",
                "STARDUST_NODE=" + node.address() + ":" + node.portBase(),
                "STARDUST_TOKEN_FILE=" + cluster.tokenFile(),
                Installation.home().resolve("stardust").toAbsolutePath().toString(),
                "cluster",
                "secure");
        External.run(TIMEOUT_S, node.wrap().apply(command));
        return Files.copy(
                node.data().resolve(TokenFile.AUTHORITY),
                cluster.tokenFile().resolveSibling(TokenFile.AUTHORITY),
                StandardCopyOption.REPLACE_EXISTING);
    }
}
