package dev.stardust.ops.api;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Guests;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Vms;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ApiDescriptionTest {
    @Test
    void describesEachOperationAndEveryReferencedSchema() throws Exception {
        JsonNode api = new ObjectMapper()
                .readTree(
                        OpenApi.describe(List.of(Vms.LIST, Vms.GET, Vms.MIGRATE, Images.IMPORT_KERNEL, Guests.INPUT)));
        JsonNode schemas = api.at("/components/schemas");
        assertEquals("vm", api.at("/paths/~1vms~1{vm}/get/parameters/0/name").asText());
        assertEquals("to", schemas.at("/VmsMigrate/required/0").asText());
        assertTrue(schemas.at("/VmsDetails/properties").has("kernel"), "what is in one object is described so");
        assertTrue(schemas.at("/ImagesKernel/properties").has("default"));
        for (JsonNode reference : api.findValues("$ref")) {
            String name = reference.asText().substring("#/components/schemas/".length());
            assertTrue(schemas.has(name), name);
        }
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    {}                   | lacks the required field 'to'
                    {"to": ""}           | lacks the required field 'to'
                    {"to": 5}            | field 'to' must be a string
                    {"to": ["a"]}        | field 'to' must be a string
                    []                   | body must be a JSON object
                    null                 | is null
                    {"to": "a            | not valid JSON
                    """)
    void anInvalidRequestNamesTheField(String body, String reason) {
        ClusterException refused = assertThrows(ClusterException.class, () -> read(body));
        assertEquals(ErrorCode.USAGE, refused.code());
        assertTrue(refused.getMessage().contains(reason), refused.getMessage());
    }

    @Test
    void ignoresAFieldOfANewerVersion() {
        assertDoesNotThrow(() -> read("{\"to\": \"a\", \"newer\": 1}"));
    }

    private static Vms.Migrate read(String body) {
        return Requests.read(body, Vms.Migrate.class, new UnknownInput(Vms.MIGRATE, false));
    }
}
