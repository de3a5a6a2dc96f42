package dev.stardust.chaos.bench.vmm;

import java.io.IOException;

/** One way to start a guest, as compared by the start-time benchmark. */
interface Starter {
    /** The row label in the report. */
    String name();

    /**
     * Starts a guest, destroys it again, and returns the microseconds from the request to its first line of serial
     * output.
     */
    double firstLineUs(Guest guest) throws IOException;
}
