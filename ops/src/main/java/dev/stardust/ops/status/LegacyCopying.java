package dev.stardust.ops.status;

import dev.stardust.ops.resource.Nodes;

/** Derives from its text what an older node does not report about replication. */
final class LegacyCopying {
    private LegacyCopying() {}

    /** Whether the host's settings disable replication. */
    static boolean isDisabled(Nodes.Copying host) {
        return host.disabled() == null ? host.problem().contains("--copy-mibs") : host.disabled();
    }
}
