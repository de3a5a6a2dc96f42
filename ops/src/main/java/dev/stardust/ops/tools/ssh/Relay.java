package dev.stardust.ops.tools.ssh;

import java.io.IOException;
import java.net.Socket;
import java.util.concurrent.CompletionStage;

/** Carries the connections of a {@link PortForwarder} into its guest. */
interface Relay {
    /** Returns how many calls of {@link #relay} may run at a time. */
    int maxConnections();

    /** Relays a connection in both directions, and closes it. */
    void relay(Socket client, int guestPort) throws IOException;

    /** Completes with the reason when the relay no longer works. */
    CompletionStage<String> lost();
}
