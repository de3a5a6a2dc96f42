package dev.stardust.ops.cli.volume;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.support.NodeOptions;
import java.io.IOException;
import picocli.CommandLine.Mixin;

/** Base class for commands that act on one volume: in a local chunk store if one is given, else in the cluster. */
abstract class StoreOrClusterAction extends VolumeAction {
    @Mixin
    private NodeOptions node;

    abstract void ask(ApiClient client) throws IOException;

    @Override
    final boolean didWithoutStore() throws IOException {
        ask(node.client());
        return true;
    }

    /** Rejects a cluster-only option that was combined with {@code --store}. */
    static void requireCluster(boolean typed, String options) {
        if (typed) {
            throw new CliException(CliException.USAGE, options + " applies only to cluster volumes: omit --store");
        }
    }
}
