package dev.stardust.chunk.registry.published;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.chunk.ChunkId;
import java.nio.charset.StandardCharsets;

/**
 * The file {@code names/NAME.json}, which points to the current manifest of a name.
 *
 * @param signer an Ed25519 public key in Base64, or null if the file is unsigned
 * @param signature the signature of {@link #signedBytes} in Base64, not yet verified; null if the file is unsigned
 */
public record NameFile(String name, ChunkId manifest, String signer, String signature) {
    private static final String FORMAT = "stardust-image-name";

    /** Creates an unsigned name file. */
    public NameFile(String name, ChunkId manifest) {
        this(name, manifest, null, null);
    }

    /** Covers the name, so that a server cannot substitute another image of the same signer. */
    public byte[] signedBytes() {
        return ("stardust image 1\n" + name + "\n" + manifest + "\n").getBytes(StandardCharsets.US_ASCII);
    }

    byte[] encode() {
        ObjectNode json = Documents.create(FORMAT).put("name", name).put("manifest", manifest.hex());
        return Documents.bytes(
                signer == null ? json : json.put("signer", signer).put("signature", signature));
    }

    static NameFile parse(byte[] bytes, String name, String file) throws DistributionException {
        return Documents.parse(bytes, FORMAT, file, json -> {
            Documents.require(json.path("name").asText().equals(name));
            ChunkId manifest = Documents.id(json.path("manifest"));
            if (!json.has("signer") && !json.has("signature")) {
                return new NameFile(name, manifest);
            }
            String signer = json.path("signer").asText();
            String signature = json.path("signature").asText();
            Documents.require(signer.matches("[A-Za-z0-9+/]{43}=") && signature.matches("[A-Za-z0-9+/]{86}=="));
            return new NameFile(name, manifest, signer, signature);
        });
    }
}
