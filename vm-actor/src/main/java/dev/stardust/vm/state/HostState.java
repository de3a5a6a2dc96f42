package dev.stardust.vm.state;

import java.util.Locale;

/** The liveness of a host's node, according to the cluster state. */
public enum HostState {
    ALIVE("is alive"),
    /** The node was stopped deliberately. Its VMs keep running. */
    STOPPED("is offline (its node was stopped)"),
    /** The node did not renew its lease. */
    DEAD("is dead (its lease expired)");

    private final String words;

    HostState(String words) {
        this.words = words;
    }

    /** The name that users see. */
    public String label() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** Returns a description that follows the host's name in a sentence. */
    public String words() {
        return words;
    }
}
