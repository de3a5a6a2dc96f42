package dev.stardust.ops.client;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.client.StardustException.Code;
import dev.stardust.ops.client.http.HttpTransport;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.UUID;

/** Sends a bundle to the node, and starts its VM. */
record BundleUpload(NodeApi api, Deadline deadline) {
    private static final int PART_BYTES = 1 << 20;
    private static final Duration DISCARD_TIMEOUT = Duration.ofSeconds(5);

    /** Returns the result of the job. The node deletes the upload after a successful run. */
    JsonNode run(Path bundle, VmConfig config, boolean trustedOnly) {
        try (InputStream in = Files.newInputStream(bundle)) {
            JsonNode begun = post(
                    "/uploads",
                    Map.of(
                            "file",
                            String.valueOf(bundle.getFileName()),
                            "mark",
                            UUID.randomUUID().toString()));
            String upload =
                    "/uploads/" + HttpTransport.escape(begun.path("upload").asText());
            try {
                send(in, upload);
                String path = begun.path("path").asText();
                String root = post("/bundles/check", Map.of("path", path))
                        .path("root")
                        .asText();
                return api.job(
                        "POST",
                        "/bundles/run",
                        Map.of("path", path, "root", root, "trustedOnly", trustedOnly, "vm", config.json()),
                        deadline);
            } catch (IOException | StardustException e) {
                discard(upload, e);
                throw e;
            }
        } catch (IOException e) {
            throw new StardustException(Code.USAGE, "cannot read " + bundle + ": check its path and permissions", e);
        }
    }

    private void send(InputStream in, String upload) throws IOException {
        long offset = 0;
        for (byte[] part = in.readNBytes(PART_BYTES); part.length > 0; part = in.readNBytes(PART_BYTES)) {
            post(upload + "/parts?offset=" + offset, part);
            offset += part.length;
        }
        post(upload + "/end?size=" + offset, Map.of());
    }

    private void discard(String upload, Exception cause) {
        try {
            api.send("DELETE", upload, null, new Deadline(DISCARD_TIMEOUT, "the upload to be deleted"));
        } catch (StardustException e) {
            cause.addSuppressed(e); // The node deletes it after a day.
        }
    }

    private JsonNode post(String path, Object body) {
        return api.send("POST", path, body, deadline);
    }
}
