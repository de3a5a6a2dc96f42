package dev.stardust.ops.cli;

import java.io.IOException;
import picocli.CommandLine.Mixin;

/** A command that does one thing with one volume: of a store if one is named, else of the cluster. */
abstract class StoreOrClusterAction extends VolumeAction {
    @Mixin
    private NodeOptions node;

    abstract void ask(ApiClient client) throws IOException;

    @Override
    final boolean didWithoutStore() throws IOException {
        ask(node.client());
        return true;
    }

    /** Refuses what was typed for a store and means nothing there. */
    static void requireCluster(boolean typed, String options) {
        if (typed) {
            throw new CliException(
                    CliException.USAGE, options + ": for volumes of the cluster only, leave --store out");
        }
    }
}
