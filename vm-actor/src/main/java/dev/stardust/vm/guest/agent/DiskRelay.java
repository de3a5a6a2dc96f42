package dev.stardust.vm.guest.agent;

import dev.stardust.cluster.background.Background;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves the disk sharing requests of a guest's {@code stardust-memory} command. The agent answers a pending call with
 * a request, and the next call carries the response. A guest thus has at most one request in flight.
 */
public final class DiskRelay {
    private static final Logger LOG = LoggerFactory.getLogger(DiskRelay.class);
    private static final int DISK_REQUEST = 19;
    private static final byte UNSUPPORTED = 2;

    /** Limits a hostile guest to a thousand requests a second. */
    private static final Executor PACED = Background.shared().delayed("disk-relay", 1);

    private final GuestAgent agent;
    private final Function<byte[], CompletionStage<byte[]>> disks;

    private DiskRelay(GuestAgent agent, Function<byte[], CompletionStage<byte[]>> disks) {
        this.agent = agent;
        this.disks = disks;
    }

    /**
     * Serves requests until the connection closes. It does nothing for an agent without the operation.
     *
     * @param disks executes a request without blocking
     */
    public static void start(GuestAgent agent, Function<byte[], CompletionStage<byte[]>> disks) {
        new DiskRelay(agent, disks).call(new AgentFields());
    }

    private void call(AgentFields response) {
        var unused = agent.ask(DISK_REQUEST, response)
                .thenAcceptAsync(
                        fields -> fields.stream()
                                .filter(field -> field.tag() == AgentFields.BYTES)
                                .findFirst()
                                .ifPresent(request -> serve(request.bytes())),
                        PACED);
    }

    private void serve(byte[] request) {
        CompletableFuture.completedStage(request)
                .thenCompose(disks)
                .exceptionally(failure -> {
                    LOG.debug("cannot serve a guest's disk request", failure);
                    return new byte[] {UNSUPPORTED};
                })
                .thenAccept(response -> call(new AgentFields().add(AgentFields.BYTES, response)));
    }
}
