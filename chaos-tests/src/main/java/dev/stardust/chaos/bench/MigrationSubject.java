package dev.stardust.chaos.bench;

import dev.stardust.chaos.net.Network.Namespace;
import dev.stardust.ops.cli.demo.GuestLog;
import java.io.IOException;

/**
 * One configuration in the migration benchmark. It runs the test guest on one of two hosts and live-migrates it to the
 * other.
 */
interface MigrationSubject {
    /** The row label in the report. */
    String name();

    /** Starts a new guest and returns once its workload runs. */
    void start() throws IOException;

    /** The guest's serial output since {@link #start}, from all hosts. */
    GuestLog log() throws IOException;

    /** The guest's current host. */
    Namespace host();

    /** Migrates the guest and returns once it runs on the other host. */
    Moved migrate() throws IOException;

    /** Removes the guest, if there is one. */
    void removeGuest();

    /**
     * The statistics of one migration, as Stardust or QEMU reports them.
     *
     * @param totalMs from the request until the migration finished
     * @param sendingMs the part of the total after the target VM was created
     * @param ramBytes memory sent
     * @param diskBytes disk data sent
     * @param pausedUs how long the guest was paused, by QEMU's timestamps if QEMU runs it, otherwise as measured by
     *     the source node
     * @param note further details for the log
     */
    record Moved(long totalMs, long sendingMs, long ramBytes, long diskBytes, long pausedUs, String note) {}

    /** Does setup work before a migration, so that it does not distort the measurement. */
    default void prepare() throws IOException {}
}
