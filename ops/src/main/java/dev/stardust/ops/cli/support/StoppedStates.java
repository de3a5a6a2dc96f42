package dev.stardust.ops.cli.support;

import java.util.Set;

/** The states in which a VM is not running until it is started again: stopped, ended and failed. */
public final class StoppedStates {
    private static final Set<String> ALL = Set.of("stopped", "ended", "failed");

    private StoppedStates() {}

    public static boolean has(String state) {
        return ALL.contains(state);
    }
}
