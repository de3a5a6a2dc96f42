package dev.stardust.cluster.protocol;

/**
 * The versions of the protocol between nodes. Each host's entry in the cluster state records its node's version, so
 * that during a rolling upgrade other nodes send it only messages that it understands.
 */
public final class WireVersion {
    /** The version of nodes that do not record one. */
    public static final int FIRST = 1;

    /** This node's version. Increase it for every message that an older node would not understand. */
    public static final int CURRENT = 2;

    private WireVersion() {}
}
