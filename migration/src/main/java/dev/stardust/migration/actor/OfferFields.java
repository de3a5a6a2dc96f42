package dev.stardust.migration.actor;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.volume.DiskChunks;
import dev.stardust.migration.core.MigrationOptions;
import dev.stardust.migration.worker.MigrationOps;
import dev.stardust.migration.worker.OfferedDisk;
import dev.stardust.vm.state.Json;
import java.util.Map;
import java.util.TreeMap;

/**
 * Fields that the source adds to the VM's spec in an offer.
 *
 * @param diskChunks the chunks of the writable disks by position; null if the source's worker can only send all written
 *     blocks
 * @param mibPerSecond the bandwidth limit, or 0
 * @param uptimeMs how long the VM has been in its state, or null. The hosts' clocks need not agree.
 */
record OfferFields(Map<Integer, OfferedDisk> diskChunks, int mibPerSecond, boolean postCopy, Long uptimeMs) {
    static OfferFields in(String offer) {
        return Json.read(offer, OfferFields.class);
    }

    /**
     * Returns the disks that the target may start without their overlays. Post-copy sends the disks before the pages to
     * which their blocks could refer.
     */
    Map<Integer, DiskChunks> withOptionalOverlay() {
        Map<Integer, DiskChunks> optional = chunks();
        optional.keySet().removeIf(disk -> postCopy || !diskChunks.get(disk).optionalOverlay());
        return optional;
    }

    /** Returns a new map with the chunks of all offered disks. */
    Map<Integer, DiskChunks> chunks() {
        Map<Integer, DiskChunks> chunks = new TreeMap<>();
        diskChunks.forEach((position, disk) -> chunks.put(position, disk.chunks()));
        return chunks;
    }

    static String withChunks(String offer, JsonNode chunks) {
        return JsonFields.with(offer, MigrationOps.DISK_CHUNKS, chunks);
    }

    static String withUptime(String offer, long uptimeMs) {
        return JsonFields.with(offer, "uptimeMs", uptimeMs);
    }

    /** A guest that is paused or was asleep needs no post-copy. */
    static String withTerms(String offer, MigrationOptions terms) {
        boolean postCopy = terms.postCopy() && SuspendedOffer.in(offer).suspended() == null;
        return JsonFields.with(offer, Map.of("mibPerSecond", terms.mibPerSecond(), "postCopy", postCopy));
    }
}
