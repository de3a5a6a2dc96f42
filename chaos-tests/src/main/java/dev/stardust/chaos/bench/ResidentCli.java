package dev.stardust.chaos.bench;

import dev.stardust.chaos.soak.Version;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.nio.file.Path;
import java.util.List;

/** Builds the command line of the launcher as users run it, with its resident JVM. */
public final class ResidentCli {
    private ResidentCli() {}

    /** Returns the command for the cluster's first node. The resident JVM exits when {@code runtimeDirectory} is deleted. */
    public static List<String> command(Version version, LocalCluster cluster, Path runtimeDirectory) {
        LocalCluster.Member node = cluster.members().get(0);
        return List.of(
                "env",
                "STARDUST_RESIDENT=on",
                "XDG_RUNTIME_DIR=" + runtimeDirectory,
                "STARDUST_TOKEN_FILE=" + cluster.tokenFile(),
                "STARDUST_NODE=" + node.address() + ":" + node.portBase(),
                version.home().resolve("stardust").toString());
    }
}
