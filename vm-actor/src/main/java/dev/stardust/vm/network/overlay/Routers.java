package dev.stardust.vm.network.overlay;

import java.io.IOException;

/** Finds or removes the router of a host on this machine from outside its node. */
public final class Routers {
    private Routers() {}

    /** Returns whether the host's router, or a part of it, exists. Starts no process. */
    public static boolean exists(String hostId) {
        return Router.exists(RouterNames.of(hostId));
    }

    /** Removes the router of a host whose node and VMs have exited. Call it in the host's network namespace. */
    public static void remove(String hostId) throws IOException {
        Router.remove(RouterNames.of(hostId));
    }

    /** Returns the name of the router's network namespace. */
    public static String namespace(String hostId) {
        return RouterNames.of(hostId).namespace().name();
    }
}
