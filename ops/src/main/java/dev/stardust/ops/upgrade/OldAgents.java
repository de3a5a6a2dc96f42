package dev.stardust.ops.upgrade;

/** A guest from a snapshot, a bundle or a sleep keeps the agent of the release that booted it. */
public final class OldAgents {
    private OldAgents() {}

    /** An old agent responds to an unknown option only with its usage. */
    public static boolean lackedOption(String stderr) {
        return stderr.startsWith("usage: stardust-agent");
    }
}
