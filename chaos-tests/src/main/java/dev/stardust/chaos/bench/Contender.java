package dev.stardust.chaos.bench;

import dev.stardust.chaos.net.Network.Namespace;
import dev.stardust.ops.demo.GuestLog;
import java.io.IOException;

/**
 * One configuration in the migration benchmark. It runs the test guest on one of two hosts and live-migrates it to the
 * other.
 */
interface Contender {
    /** What the report calls it. */
    String name();

    /** Starts a fresh guest; returns once it works. */
    void start() throws IOException;

    /** Its whole serial output since {@link #start}, wherever it ran. */
    GuestLog log() throws IOException;

    /** The host that it is on. */
    Namespace host();

    /** Moves it; returns once it runs in the other host. */
    Moved move() throws IOException;

    /** Ends the guest, nothing when there is none. */
    void end();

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

    /** Does before a move what is no part of it, and would disturb it. */
    default void prepare() throws IOException {}
}
