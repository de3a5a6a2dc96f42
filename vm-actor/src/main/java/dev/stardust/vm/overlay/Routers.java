package dev.stardust.vm.overlay;

/** Finds the router of a host on this machine from outside its node. Internal: not part of the supported API. */
public final class Routers {
    private Routers() {}

    /** Returns whether the host's router, or a part of it, exists. Starts no process. */
    public static boolean exists(String hostId) {
        return Router.exists(RouterNames.of(hostId));
    }

    /** Returns the name of the router's network namespace. */
    public static String namespace(String hostId) {
        return RouterNames.of(hostId).namespace().name();
    }
}
