package dev.stardust.vm.worker.protocol;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.StreamReadConstraints;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.dataformat.cbor.CBORFactory;
import java.io.IOException;

/** Converts records to and from the CBOR encoding of the node-worker protocol. */
public final class WorkerCodec {
    /** Limits tokens as well as bytes, so that a frame of tiny tokens cannot exhaust a worker's small heap. */
    private static final StreamReadConstraints LIMITS = StreamReadConstraints.builder()
            .maxNestingDepth(32)
            .maxTokenCount(100_000)
            .maxNameLength(256)
            .maxStringLength(Frames.MAX_LENGTH)
            .build();

    private static final ObjectMapper MAPPER = new ObjectMapper(
                    CBORFactory.builder().streamReadConstraints(LIMITS).build())
            .enable(DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES)
            .enable(DeserializationFeature.FAIL_ON_TRAILING_TOKENS);

    private WorkerCodec() {}

    /** Converts a record, or any other value that Jackson supports, to a tree. */
    public static JsonNode toTree(Object value) {
        return value instanceof JsonNode node ? node : MAPPER.valueToTree(value);
    }

    /**
     * Converts a tree to a record.
     *
     * @throws WorkerException {@code BAD_REQUEST}, describing the mismatch
     */
    public static <T> T fromTree(JsonNode tree, Class<T> type) {
        try {
            return MAPPER.treeToValue(tree, type);
        } catch (JsonProcessingException | IllegalArgumentException e) {
            throw new WorkerException(
                    WorkerException.Code.BAD_REQUEST,
                    "not a valid " + type.getSimpleName() + ": "
                            + (e instanceof JsonProcessingException j ? j.getOriginalMessage() : e.getMessage()),
                    e);
        }
    }

    /** An empty body. */
    public static ObjectNode emptyBody() {
        return JsonNodeFactory.instance.objectNode();
    }

    static byte[] encode(JsonNode tree) {
        try {
            return MAPPER.writeValueAsBytes(tree);
        } catch (JsonProcessingException e) {
            throw new WorkerException(WorkerException.Code.INTERNAL, "cannot encode: " + e.getOriginalMessage(), e);
        }
    }

    static JsonNode decode(byte[] cbor) throws IOException {
        return MAPPER.readTree(cbor);
    }
}
