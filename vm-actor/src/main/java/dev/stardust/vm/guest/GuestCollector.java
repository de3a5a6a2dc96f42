package dev.stardust.vm.guest;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.guest.agent.Execution;
import dev.stardust.vm.guest.agent.GuestAgent;
import dev.stardust.vm.guest.agent.GuestCommand;
import dev.stardust.vm.guest.agent.OutputListener;
import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;

/** Runs the agent's garbage collection in a guest. */
public final class GuestCollector implements OutputListener {
    private static final int MAX_OUTPUT_BYTES = 16 << 10;

    /** The guest's deadline is up to this much earlier, so that its report arrives in time. */
    private static final long MARGIN_MS = 1_000;

    /** The exit code of an agent that does not know the option. */
    private static final int USAGE = 2;

    private final ByteArrayOutputStream output = new ByteArrayOutputStream();
    private final DiscardedOutput drain = new DiscardedOutput();

    private GuestCollector() {}

    /**
     * Returns the guest's report. At the timeout, the collection is killed and the report is partial.
     *
     * @param collect false to only find the JVMs and hooks
     */
    public static CompletionStage<GcReport> run(GuestAgent agent, String vm, boolean collect, long timeoutMs) {
        GuestCollector listener = new GuestCollector();
        long guestMs = Math.max(1, timeoutMs - Math.min(MARGIN_MS, timeoutMs / 4));
        CompletionStage<Execution> started = agent.start(
                GuestCommand.of("/proc/self/exe", "--gc", collect ? "collect" : "init", Long.toString(guestMs)),
                listener);
        return started.thenCompose(execution -> listener.drain.attach(execution).exit())
                .toCompletableFuture()
                .completeOnTimeout(null, timeoutMs, TimeUnit.MILLISECONDS)
                .thenApply(exit -> {
                    if (exit == null) {
                        started.thenAccept(Execution::kill);
                    } else if (exit.code() != 0) {
                        throw new ClusterException(
                                ErrorCode.REFUSED,
                                exit.code() == USAGE
                                        ? "its guest agent is from an older Stardust. Run 'stardust restart " + vm + "'"
                                        : "the collector in the guest exited with code " + exit.code()
                                                + ". See 'stardust logs " + vm + "'");
                    }
                    return GcReport.parse(listener.output.toString(StandardCharsets.UTF_8));
                });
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
