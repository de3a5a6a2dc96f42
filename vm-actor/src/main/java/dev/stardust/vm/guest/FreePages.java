package dev.stardust.vm.guest;

import dev.stardust.vm.guest.agent.GuestCommand;
import dev.stardust.vm.guest.agent.OutputListener;
import java.io.ByteArrayOutputStream;
import java.util.concurrent.CompletionStage;

/** Asks a guest's agent which pages its kernel has free. */
public final class FreePages implements OutputListener {
    /** The agent lists at most 65,536 runs. */
    private static final int MAX_OUTPUT_BYTES = 65_536 * 2 * Integer.BYTES;

    private static final long TIMEOUT_MS = 60_000;

    private final ByteArrayOutputStream output = new ByteArrayOutputStream();
    private final DiscardedOutput drain = new DiscardedOutput();

    private FreePages() {}

    /**
     * Returns runs of guest-physical pages: for each, its first page and its length as little-endian u32. Each page was
     * free at some time during the call. The list is empty if the agent is too old.
     */
    public static CompletionStage<byte[]> find(GuestAgents agents, String vm) {
        FreePages listener = new FreePages();
        GuestCommand command = GuestCommand.of("/proc/self/exe", "--gc", "free", Long.toString(TIMEOUT_MS));
        return agents.agent(vm, false, TIMEOUT_MS)
                .thenCompose(agent -> agent.start(command, listener))
                .thenCompose(execution -> listener.drain.attach(execution).exit())
                .thenApply(exit -> exit.code() == 0 ? listener.output.toByteArray() : new byte[0]);
    }

    @Override
    public void output(byte[] bytes) {
        output.write(bytes, 0, Math.min(bytes.length, MAX_OUTPUT_BYTES - output.size()));
        drain.output(bytes);
    }

    @Override
    public void errors(byte[] bytes) {
        drain.errors(bytes);
    }
}
