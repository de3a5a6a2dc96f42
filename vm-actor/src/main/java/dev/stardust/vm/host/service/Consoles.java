package dev.stardust.vm.host.service;

import dev.stardust.vm.guest.ConsoleSessions;
import dev.stardust.vm.host.ConsoleOutput;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.function.LongSupplier;

/** Connects clients to the consoles of this host's VMs. {@link ConsoleSessions} does the work. */
public final class Consoles implements AutoCloseable {
    private final ConsoleSessions sessions;
    private final Executor blocking;

    /**
     * Creates the console sessions for the VMs under {@code vmsDir}.
     *
     * @param blocking executor for socket I/O
     */
    public Consoles(Path vmsDir, Executor blocking) {
        this(vmsDir, blocking, System::nanoTime);
    }

    Consoles(Path vmsDir, Executor blocking, LongSupplier clockNs) {
        this.sessions = new ConsoleSessions(vmsDir, clockNs);
        this.blocking = blocking;
    }

    /**
     * Sends input and returns up to 64 KiB of pending output. Does not wait for output.
     *
     * @param session a unique session id
     * @param serial whether a new session uses the serial port even if the VM has a virtio console
     * @param input the typed bytes; may be empty
     */
    public CompletionStage<ConsoleOutput> exchange(String vm, String session, boolean serial, byte[] input) {
        return CompletableFuture.supplyAsync(
                () -> {
                    try {
                        ConsoleSessions.Exchange done = sessions.exchange(vm, session, serial, input);
                        return new ConsoleOutput(done.output(), done.taken(), done.ended(), done.sized(), "");
                    } catch (IOException e) {
                        return ConsoleOutput.failed(
                                "cannot connect to the console of VM " + vm + ": " + e.getMessage());
                    }
                },
                blocking);
    }

    /** Closes all sessions. */
    @Override
    public synchronized void close() {
        sessions.close();
    }
}
