package dev.stardust.chunk.registry.published;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.ArrayList;
import java.util.List;

/**
 * The file {@code manifests/HASH.json}, which describes one version of an image and lists all its blobs.
 *
 * @param config the image's settings, which this package does not interpret
 * @param index the blob with the {@link PackIndex}
 * @param bootPacks how many of the first packs a VM needs to boot
 */
public record ImageManifest(JsonNode config, BlobRef index, int bootPacks, List<BlobRef> packs) {
    static final int MAX_BYTES = 16 << 20;
    private static final String FORMAT = "stardust-image-manifest";

    byte[] encode() {
        ObjectNode json = Documents.create(FORMAT);
        json.set("config", config);
        index.writeTo(json.putObject("index"));
        ArrayNode list = json.put("bootPacks", bootPacks).putArray("packs");
        packs.forEach(pack -> pack.writeTo(list.addObject()));
        return Documents.bytes(json);
    }

    static ImageManifest parse(byte[] bytes, String file) throws DistributionException {
        return Documents.parse(bytes, FORMAT, file, json -> {
            List<BlobRef> packs = new ArrayList<>();
            json.path("packs").forEach(pack -> packs.add(BlobRef.parse(pack, Repository.MAX_PACK_BYTES)));
            return new ImageManifest(
                    json.path("config"),
                    BlobRef.parse(json.path("index"), PackIndex.MAX_BYTES),
                    Documents.number(json.path("bootPacks"), 0, packs.size()),
                    List.copyOf(packs));
        });
    }
}
