package dev.stardust.chunk.registry;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.format.Ext4;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.cluster.protocol.ClusterException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PushTest {
    @TempDir
    Path dir;

    /** Makes the registry accept authenticated uploads. */
    private static void take(MockRegistry registry) {
        registry.instead = (http, path) -> {
            String method = http.getRequestMethod();
            if (http.getRequestHeaders().getFirst("Authorization") == null) {
                return MockRegistry.challenge(http, "Basic realm=\"x\"");
            }
            if (method.equals("POST")) {
                http.getResponseHeaders().set("Location", "/v2/team/app/blobs/uploads/1?state=a");
                return MockRegistry.send(http, 202, new byte[0]);
            }
            if (method.equals("PUT")) {
                byte[] body = http.getRequestBody().readAllBytes();
                registry.files.put(
                        path.contains("digest=") ? "/v2/team/app/blobs/" + path.replaceFirst(".*digest=", "") : path,
                        body);
                return MockRegistry.send(http, 201, new byte[0]);
            }
            return false;
        };
    }

    @Test
    void aPushedImageCanBePulledAndIsUploadedOnce() throws IOException {
        Path root = Files.createDirectories(dir.resolve("root"));
        Files.writeString(root.resolve("hello"), "hello");
        Path ext4 = Files.createFile(dir.resolve("ext4"));
        Ext4.make(root, ext4);
        JsonNode run = MockRegistry.JSON.readTree("{\"Cmd\":[\"/hello\"]}");
        Login login = new Login("ann", "secret", null);
        try (MockRegistry registry = new MockRegistry()) {
            take(registry);
            ImagePush push = new ImagePush(ext4, run, Files.createDirectory(dir.resolve("work")));
            ImagePush.Pushed pushed = push.to(registry.source(), "1", login);
            assertTrue(pushed.sentBytes() > 100, pushed::toString);
            assertEquals(new ImagePush.Pushed(pushed.digest(), 0), push.to(registry.source(), "2", login));
            RemoteImage image = RemoteImage.find(
                    registry.reference(),
                    List.of(registry.source()),
                    Map.of(registry.source().toString(), login),
                    dir.resolve("layout"));
            assertEquals(pushed.digest(), image.digest());
            image.fetch(new LayerCache(dir.resolve("layers")), Progress.NONE);
            assertTrue(Files.exists(dir.resolve("layout/index.json")));
            JsonNode config = blob(blob(image.digest()).at("/config/digest").asText());
            assertEquals(1, config.path("history").size(), "one step for each layer");
            assertThrows(ClusterException.class, () -> push.to(registry.source(), "3", null));
        }
    }

    private JsonNode blob(String digest) throws IOException {
        return MockRegistry.JSON.readTree(
                dir.resolve("layout/blobs/" + digest.replace(':', '/')).toFile());
    }
}
