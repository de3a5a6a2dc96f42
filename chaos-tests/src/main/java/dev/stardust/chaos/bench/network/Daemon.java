package dev.stardust.chaos.bench.network;

import dev.stardust.chaos.External;
import dev.stardust.chaos.net.Network.Namespace;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.util.List;

/** A server process in a network namespace, which runs until it is closed. */
record Daemon(Process process) implements AutoCloseable {
    /** @param command a command whose arguments contain no spaces */
    static Daemon start(Namespace namespace, String command) throws IOException {
        // The kernel divides CPU time by session, and the nodes and workers have their own.
        return new Daemon(new ProcessBuilder(namespace.wrap(List.of(("setsid " + command).split(" "))))
                .redirectOutput(Redirect.DISCARD)
                .redirectError(Redirect.INHERIT)
                .start());
    }

    @Override
    public void close() {
        External.kill(process);
    }
}
