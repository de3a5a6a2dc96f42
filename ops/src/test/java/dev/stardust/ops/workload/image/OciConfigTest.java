package dev.stardust.ops.workload.image;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.resource.Api;
import dev.stardust.vm.state.ImageOrigin;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class OciConfigTest {
    @Test
    void dropsOnlyTheFieldThatIsTooLargeAndWarns() {
        ObjectNode metadata = Api.JSON.createObjectNode().put("author", "ann");
        metadata.putObject("config")
                .put("StopSignal", "SIGQUIT")
                .putObject("Labels")
                .put("sbom", "x".repeat(70_000));
        List<String> notes = new ArrayList<>();

        ImageOrigin origin = OciConfig.fitting(new ImageOrigin("a", "", List.of(), null, null, metadata), null, notes);

        metadata.withObjectProperty("config").remove("Labels");
        assertEquals(metadata, origin.metadata());
        assertTrue(notes.size() == 1 && notes.get(0).endsWith("will omit Labels"), notes::toString);
    }
}
