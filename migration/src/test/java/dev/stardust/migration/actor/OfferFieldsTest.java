package dev.stardust.migration.actor;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chunk.volume.DiskChunks;
import dev.stardust.migration.worker.OfferedDisk;
import dev.stardust.vm.state.Json;
import java.util.Map;
import org.junit.jupiter.api.Test;

class OfferFieldsTest {
    private static final Map<Integer, DiskChunks> CHUNKS = Map.of(1, new DiskChunks("a", "b"));

    private static OfferFields offer(String terms, Object disk) {
        OfferFields offer = OfferFields.in(OfferFields.withChunks(terms, Json.tree(Map.of(1, disk))));
        assertEquals(CHUNKS, offer.chunks());
        return offer;
    }

    @Test
    void anOverlayIsOptionalOnlyIfTheSourceAllowsItAndPagesGoFirst() {
        OfferedDisk disk = new OfferedDisk("a", "b", true);

        assertEquals(CHUNKS, offer("{}", disk).withOptionalOverlay());
        assertEquals(Map.of(), offer("{\"postCopy\":true}", disk).withOptionalOverlay());
        assertEquals(Map.of(), offer("{}", disk.chunks()).withOptionalOverlay(), "a worker of 0.4");
    }
}
