package dev.stardust.chunk.registry.published;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;

/** A reference to the file {@code blobs/HASH}, where HASH is the BLAKE3 hash of the file. */
public record BlobRef(ChunkId hash, int sizeBytes) {
    static BlobRef of(byte[] content) {
        return new BlobRef(Blake3.hash(content), content.length);
    }

    static BlobRef parse(JsonNode json, int maxBytes) {
        return new BlobRef(Documents.id(json.path("hash")), Documents.number(json.path("size"), 1, maxBytes));
    }

    void writeTo(ObjectNode json) {
        json.put("hash", hash.hex()).put("size", sizeBytes);
    }

    /** Returns the path in the repository. */
    public String path() {
        return "blobs/" + hash;
    }
}
