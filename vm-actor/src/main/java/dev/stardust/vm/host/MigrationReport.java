package dev.stardust.vm.host;

/**
 * Reports an outgoing migration to its VM's actor. It never leaves the node.
 *
 * @param activity the progress for the user, such as "migrating to node-2, 40%"
 * @param cancel asks the migration to abort; it must not block
 */
public record MigrationReport(String vm, String activity, Runnable cancel) implements HostActor.Command {}
