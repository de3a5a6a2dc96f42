package dev.stardust.ops.cli.docker.image;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.Json;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class ImageListTest {
    private static final String DIGEST = "sha256:" + "d".repeat(64);

    private final ArrayNode listed = Json.array();

    private ObjectNode add(String name, String reference) {
        ObjectNode image = listed.addObject().put("name", name).put("manifest", name);
        image.putObject("oci").put("reference", reference).put("digest", DIGEST).putObject("config");
        return image;
    }

    private String find(String name, ImageRecord... records) {
        return new ImageList(listed, List.of(records))
                .find(name)
                .map(DockerImage::name)
                .orElse(null);
    }

    @Test
    void aNameResolvesOnlyToItsOwnImage() {
        String id = DockerImage.idOf(add("team-app-1", "docker.io/team/app:1"));
        add("busybox", null);
        add("postgres", "r.test/postgres:latest");
        add("other-db", "docker.io/library/db:latest").withObjectProperty("oci").put("foreign", true);

        for (String name :
                List.of("team/app:1", "docker.io/team/app:1", "team/app:9@" + DIGEST, id, id.substring(7, 19))) {
            assertEquals("team-app-1", find(name), name);
        }
        assertEquals("busybox", find("busybox:latest"));
        for (String name : List.of("team-app:1", "r.test/team/app:1", "postgres", "db", "other-db", "busybox:1")) {
            assertNull(find(name), name);
        }
        assertEquals(
                400, assertThrows(DockerException.class, () -> find("Upper")).status());
    }

    @Test
    void aTagOfTheGatewayWinsWhileItsImageIsUnchanged() {
        add("busybox", null);
        ObjectNode own = add("dk-image-1", null);
        ImageRecord record = new ImageRecord(
                "dk-image-1",
                DockerImage.idOf(own),
                List.of(ImageNames.full("busybox")),
                ImageRecord.Origin.BUILT,
                null);
        assertEquals("dk-image-1", find("busybox", record));

        own.put("manifest", "replaced");
        assertEquals("busybox", find("busybox", record));
        assertEquals(0, new ImageList(listed, List.of(record)).records().count());
    }

    @Test
    void namesAreJoinedAndMatchedAsInDocker() {
        assertEquals("localhost:5000/a:2", ImageNames.join("localhost:5000/a:1", "2"));
        assertEquals("localhost:5000/a@" + DIGEST, ImageNames.join("localhost:5000/a", DIGEST));
        assertThrows(DockerException.class, () -> ImageNames.newTag("a@" + DIGEST, ""));
        String full = ImageNames.full("postgres:15");
        assertTrue(
                Stream.of("postgres", "post*:1?", "*:1[0-9]").allMatch(pattern -> ImageNames.matches(pattern, full)));
        assertFalse(Stream.of("post", "postgres:1", "*/postgres", "p.stgres")
                .anyMatch(pattern -> ImageNames.matches(pattern, full)));
    }
}
