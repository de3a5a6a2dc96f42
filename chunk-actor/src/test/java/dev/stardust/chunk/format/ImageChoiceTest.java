package dev.stardust.chunk.format;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import org.junit.jupiter.api.Test;

class ImageChoiceTest {
    private static final ObjectMapper JSON = new ObjectMapper();

    private final ObjectNode index = JSON.createObjectNode();
    private final ArrayNode entries = index.putArray("manifests");
    private final Map<String, JsonNode> blobs = new HashMap<>();

    /**
     * Adds an image.
     *
     * @param platform its platform in the index, or null
     * @param config its platform in its own configuration, or null
     */
    private ObjectNode image(String name, String platform, String config) throws IOException {
        ObjectNode entry = entries.addObject().put("digest", name);
        if (platform != null) {
            entry.set("platform", JSON.readTree(platform));
        }
        ObjectNode manifest = JSON.createObjectNode().put("name", name);
        manifest.putObject("config").put("digest", name + "-config");
        blobs.put(name, manifest);
        blobs.put(name + "-config", JSON.readTree(config == null ? "{}" : config));
        return entry;
    }

    private static String of(String architecture, String more) {
        return "{\"os\":\"linux\",\"architecture\":\"" + architecture + "\"" + more + "}";
    }

    private String chosen() throws IOException {
        ImageChoice choice = new ImageChoice(
                "it", descriptor -> blobs.get(descriptor.path("digest").asText()));
        return choice.of(index).manifest().path("name").asText();
    }

    private String refusal() {
        return assertThrows(BadArchiveException.class, this::chosen).getMessage();
    }

    @Test
    void selectsTheFirstMatchAndSkipsAttestations() throws IOException {
        image("proof", "{\"os\":\"unknown\",\"architecture\":\"unknown\"}", null);
        image("signed", of("amd64", ""), of("amd64", ""))
                .putObject("annotations")
                .put("vnd.docker.reference.type", "attestation-manifest");
        image("arm", of("arm64", ""), of("arm64", ""));
        image("v3", of("amd64", ",\"variant\":\"v3\""), of("amd64", ""));
        image("first", of("amd64", ""), of("amd64", ""));
        image("second", of("amd64", ",\"variant\":\"v1\""), of("amd64", ""));
        assertEquals("first", chosen());
    }

    @Test
    void theImagesOwnPlatformOverridesTheIndex() throws IOException {
        image("liar", of("amd64", ""), of("arm64", ""));
        image("silent", null, of("arm64", ""));
        assertTrue(refusal().contains("no image for linux/amd64; it has linux/arm64"), refusal());
        image("slandered", of("s390x", ""), of("amd64", ""));
        assertEquals("slandered", chosen());
        image("unnamed", null, of("amd64", ""));
        assertEquals("unnamed", chosen());
    }

    @Test
    void acceptsAnImageWithoutAPlatform() throws IOException {
        image("plain", null, null);
        assertEquals("plain", chosen());
    }

    @Test
    void followsNestedIndexesUpToALimit() throws IOException {
        ObjectNode inner = JSON.createObjectNode();
        inner.putArray("manifests").addObject().put("digest", "deep");
        image("other", of("arm64", ""), of("arm64", ""));
        entries.addObject().put("digest", "inner");
        blobs.put("inner", inner);
        assertTrue(refusal().contains("deep is missing"), refusal());
        blobs.put("deep", JSON.readTree("{\"name\":\"deep\",\"config\":" + of("amd64", "") + "}"));
        assertEquals("deep", chosen());
        blobs.put("deep", inner);
        assertTrue(refusal().contains("indexes nested more than 4 levels deep"), refusal());
    }
}
