package dev.stardust.vm.host;

/**
 * Parks the exec and attach sessions of an outgoing VM in its guest, before the migration pauses the guest. It never
 * leaves the node.
 *
 *
 * @param done runs when the guest may be paused, also if some sessions could not be parked; it must not block
 */
public record ParkSessions(String vm, Runnable done) implements HostActor.Command {}
