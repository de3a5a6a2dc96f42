package dev.stardust.vm.worker.server;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.concurrent.CompletionStage;

/**
 * An extension operation that another module adds to a worker. It runs on the connection's reader thread, so it must
 * not block. The stage's value, a map, becomes the reply, and its failure becomes the error.
 */
@FunctionalInterface
public interface WorkerOp {
    /**
     * Starts the operation.
     *
     * @param args the arguments that the node passed to {@code RemoteMachine.request}
     * @param vm the target machine
     */
    CompletionStage<JsonNode> handle(JsonNode args, HostedMachine vm, EventSink events);
}
