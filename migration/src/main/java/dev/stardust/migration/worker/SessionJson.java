package dev.stardust.migration.worker;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.json.JsonMappers;
import dev.stardust.cluster.stream.StreamSession;
import dev.stardust.vm.worker.protocol.WorkerException;

/** The text in which the target worker describes its stream. Fields that a newer version adds are ignored. */
final class SessionJson {

    private SessionJson() {}

    static ObjectNode tree(StreamSession session) {
        return JsonMappers.COMPACT.valueToTree(session);
    }

    static <T> T read(String session, Class<T> type) {
        try {
            return JsonMappers.COMPACT.readValue(session, type);
        } catch (JsonProcessingException | IllegalArgumentException e) {
            // Omit the cause, because the session text contains a secret.
            throw new WorkerException(WorkerException.Code.BAD_REQUEST, "the target's stream session is malformed");
        }
    }
}
